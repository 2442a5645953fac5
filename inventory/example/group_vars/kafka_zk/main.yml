# docs/reference/variables.md describes every variable.

# How zkprov reaches the hosts. These are Ansible's own variables.
ansible_user: ops
ansible_become: true

# The release to install: Apache's archive, as a URL or a file on this machine, and its published checksum.
zkprov_release: "3.9.7"
zkprov_archive: https://mirror.example/zookeeper/zookeeper-3.9.7/apache-zookeeper-3.9.7-bin.tar.gz
zkprov_archive_sha512: "00000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000000" # put the published one here
# The releases that `zkprov upgrade --to` can install. Also name the running release, because a rollback needs it.
# See docs/change/upgrade.md.
# zkprov_releases:
#   3.8.6: {archive: https://mirror.example/…/apache-zookeeper-3.8.6-bin.tar.gz, sha512: …}
#   3.9.7: {archive: https://mirror.example/…/apache-zookeeper-3.9.7-bin.tar.gz, sha512: …}

# Folders, names and ports on the hosts. These are the defaults.
zkprov_config_dir: /etc/zookeeper
zkprov_data_dir: /var/lib/zookeeper
zkprov_data_log_dir: /var/lib/zookeeper
zkprov_log_dir: /var/log/zookeeper
zkprov_install_dir: /opt/zookeeper
zkprov_backup_dir: /var/lib/zookeeper.backups # better on another disk
zkprov_backup_keep: 5
zkprov_unit: zookeeper
zkprov_user: zookeeper
zkprov_client_port: 2181
zkprov_quorum_port: 2888
zkprov_election_port: 3888
zkprov_admin_port: 8080
zkprov_admin_address: 127.0.0.1 # keep it local: the AdminServer shows settings and sessions
zkprov_tunnel: false # true: zkprov also reaches the client ports through SSH

# Further settings of zoo.cfg. zkprov itself writes those that its safety rules need.
zkprov_settings:
  tickTime: 2000
  maxClientCnxns: 200
  autopurge.purgeInterval: 1

# TLS. Put the certificates on the hosts first. See docs/security/tls.md.
# zkprov_posture: tls
# zkprov_key_store: /etc/zookeeper/tls/server.pem
# zkprov_trust_store: /etc/zookeeper/tls/ca.pem
# zkprov_super_dn: CN=zkprov,O=Example
# zkprov_ca_file: /home/ops/zkprov/ca.pem
# zkprov_cert_file: /home/ops/zkprov/zkprov.pem
# zkprov_key_file: /home/ops/zkprov/zkprov.key

# SASL authenticates servers and clients. Keep its passwords in the vault or in the environment. See docs/security/logins.md.
# zkprov_quorum_sasl: true
# zkprov_client_sasl: true
# zkprov_enforce_auth: true
