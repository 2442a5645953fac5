"""Another value for each variable that describes a server. The names are without `zkprov_`."""

from __future__ import annotations

from typing import Any

FLAG = "-Djute.maxbuffer=4000000"
JAVA = "/usr/lib/jvm/other/bin/java"
LOGS = "/var/log/other"
IN_PROCESS = {"heap": "96m", "jvm_flags": FLAG, "java": JAVA, "log_dir": LOGS, "settings": {"maxClientCnxns": 77}}
CLIENT_SASL = {"client_sasl": True, "sasl_password": "of-zkprov-itself"}

EDITS: list[tuple[dict[str, Any], str]] = [
    ({"heap": "96m"}, "96m"),
    ({"jvm_flags": FLAG}, "jute.maxbuffer"),
    ({"java": JAVA}, JAVA),
    ({"log_dir": LOGS}, LOGS),
    ({"settings": {"maxClientCnxns": 77}}, "maxClientCnxns"),
    ({"user": "daemon"}, "daemon|user cannot read"),
    ({"classpath": ["/opt/other/*"]}, "/opt/other"),
    ({"install_dir": "/opt/other"}, "/opt/other"),
    ({"release": "3.10.0"}, "3.10.0"),
    ({"unit": "other"}, "zkprov_unit"),
    ({"config_dir": "/etc/other"}, "zkprov_config_dir"),
    ({"config_file": "/etc/other.cfg"}, "other.cfg"),
    ({"data_dir": "/srv/other"}, "/srv/other"),
    ({"data_log_dir": "/srv/other"}, "/srv/other"),
    ({"id": 9}, "zkprov_id"),
    ({"role": "observer"}, "voter"),
    ({"state": "absent"}, "absent"),
    ({"quorum_group": 2}, "group"),
    ({"quorum_weight": 2}, "weight"),
    ({"address": "zk1.invalid"}, "zk1.invalid"),
    ({"further_addresses": ["zk1:2889:3889"]}, "zkprov_further_addresses"),
    ({"quorum_port": 2889}, "2889"),
    ({"election_port": 3889}, "3889"),
    ({"client_port": 2182}, "2182"),
    ({"client_host": "127.0.0.1"}, "127.0.0.1"),
    ({"admin_port": 8081}, "8081"),
    ({"admin_port": 8080, "admin_address": "127.0.0.2"}, "127.0.0.2"),
    ({"posture": "quorum-tls", "key_store": "/etc/keys.pem", "trust_store": "/etc/ca.pem"}, "keys.pem"),
    ({"key_store": "/etc/keys.pem", "trust_store": "/etc/ca.pem"}, "zkprov_key_store"),
    ({"secure_client_port": 2282}, "zkprov_secure_client_port"),
    ({"super_dn": "CN=ops"}, "zkprov_super_dn"),
    ({"enforce_auth": True}, "zkprov_enforce_auth"),
    ({"quorum_sasl": True, "quorum_sasl_password": "of-all-the-servers"}, "SASL"),
    ({"quorum_sasl_user": "peer"}, "zkprov_quorum_sasl"),
    (CLIENT_SASL, "SASL"),
    ({"sasl_user": "ops"}, "zkprov_client_sasl"),
    ({"sasl_super": False}, "zkprov_client_sasl"),
    ({"sasl_users": {"kafka": "of-the-brokers"}}, "zkprov_client_sasl"),
    ({"container": "other"}, "docker"),
]
"""An edit, and a pattern for what `plan sync` then prints."""

NOT_OF_THE_SERVER = {
    *("tunnel", "kerberos_service", "other_servers", "foreign_config_manager", "kept_settings"),
    *("start_command", "stop_command", "is_active_command"),
    *("container_runtime", "compose_file", "compose_service", "compose_project", "compose_env_file"),
    *("archive", "archive_sha512", "releases", "backup_dir", "backup_keep", "zone"),
}
"""They say where a server is, or how zkprov reaches, starts, installs or saves it. No process shows them."""
