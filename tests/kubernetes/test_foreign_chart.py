"""Charts whose start zkprov cannot follow. One has TLS and SASL for clients, and ordered pods."""

from __future__ import annotations

import datetime as dt
from pathlib import Path

import pytest

from tests.kubernetes.manifests import NEW, Chart, Document
from tests.kubernetes.namespace import Namespace
from tests.kubernetes.user import User
from tests.kubernetes.writes import no_write_is_lost
from tests.support.authorities import Authority, key, key_pem, lay
from zkprov.model.security.sasl import PROVIDER
from zkprov.model.security.tls_mode import NETTY, X509

pytestmark = pytest.mark.timeout(900)

CA = Authority(now=dt.datetime.now(dt.UTC))
JAAS = 'Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_ops="pw"; };'
SETTINGS = f"""secureClientPort=2281
serverCnxnFactory={NETTY}
ssl.keyStore.location=/secrets/keys.pem
ssl.trustStore.location=/secrets/ca.pem
ssl.hostnameVerification=false
authProvider.x509={X509}
authProvider.sasl={PROVIDER}
fips-mode=false
"""


def foreign_chart(namespace: str) -> list[Document]:
    """An init container writes zoo.cfg."""
    config_map, service, statefulset = Chart(kind="no-shell").documents(namespace)
    config_map["data"]["zoo.cfg"] += SETTINGS
    keys = key_pem(key("server")) + CA.certificate_of(f"*.zk.{namespace}.svc.cluster.local")
    files = {"keys.pem": keys, "ca.pem": CA.pem, "jaas.conf": JAAS}
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "zk"}, "stringData": files}

    statefulset["spec"]["podManagementPolicy"] = "OrderedReady"
    pod = statefulset["spec"]["template"]["spec"]
    pod["volumes"] += [{"name": "conf", "emptyDir": {}}, {"name": "secrets", "secret": {"secretName": "zk"}}]
    (writer,) = pod["initContainers"]
    writer["command"][-1] += "; cat /given/zoo.cfg >/conf/zoo.cfg"
    writer["volumeMounts"] += [{"name": "configuration", "mountPath": "/given"}, {"name": "conf", "mountPath": "/conf"}]
    (server,) = pod["containers"]
    server["image"] = f"localhost/zookeeper:{NEW}"
    server["env"] = [{"name": "JVMFLAGS", "value": "-Djava.security.auth.login.config=/secrets/jaas.conf"}]
    server["volumeMounts"] = [{"name": name, "mountPath": f"/{name}"} for name in ("data", "conf", "secrets")]
    return [secret, config_map, service, statefulset]


def login_options(folder: Path, trusted: Authority = CA) -> tuple[str, ...]:
    files = {
        "--ca-file": lay(folder, "ca.pem", trusted.pem),
        "--cert-file": lay(folder, "cert.pem", CA.certificate_of("ops")),
        "--key-file": lay(folder, "key.pem", key_pem(key("server"))),
        "--sasl-password-file": lay(folder, "password", "pw\n"),
    }
    for file in files.values():
        file.chmod(0o600)
    return ("--sasl-user", "ops", *(str(word) for option in files.items() for word in option))


def test_restarts_by_the_evidence_of_the_running_pods(namespace: Namespace, admin: User, tmp_path: Path) -> None:
    documents = foreign_chart(namespace.name)
    namespace.apply(*documents)
    namespace.wait_until_serving(3)
    login = login_options(tmp_path)

    admin("check", *login).expect(0, "SAFE", "nothing has changed")
    admin("check", *login_options(tmp_path / "other", Authority("other"))).expect(4, "not trusted")

    (server,) = documents[-1]["spec"]["template"]["spec"]["containers"]
    server["resources"] = {"requests": {"cpu": "110m"}}
    namespace.apply(*documents)
    namespace.wait_until_observed()
    before = namespace.uids()
    with no_write_is_lost(namespace):
        admin.restart(*login).expect(0)
    assert not set(namespace.uids().values()) & set(before.values())

    documents[1]["data"]["zoo.cfg"] += "maxClientCnxns=99\n"
    namespace.apply(*documents)
    refused = admin.restart(*login)
    assert refused.code != 0, refused
    refused.expect(refused.code, "the ConfigMap zk has changed", "replace the pods yourself")


def test_grows_and_shrinks_although_a_program_writes_the_members(
    namespace: Namespace, operator: User, admin: User
) -> None:
    def change_to(replicas: int, members: int, advice: str) -> None:
        chart = Chart(replicas, kind="own-program", members=members)
        operator.check(chart).expect(0, "unproven", "write-members")
        namespace.apply_chart(chart)
        operator.restart().expect(0, "unproven", advice)
        assert members in namespace.voters()

    namespace.install(Chart(kind="own-program"))
    harmless = Chart(kind="own-program").render(namespace.name).replace("cpu: 100m", "cpu: 150m")
    answer = admin("check", "--manifest", "-", "--output", "json", text=harmless).expect(0).json
    assert (answer["verdict"], answer["basis"]) == ("safe", ["dry-run", "running-pods"]), answer

    operator.check(Chart(7, kind="own-program")).expect(3, "second ensemble", "write-members", "1. replicas 4")
    with no_write_is_lost(namespace):
        change_to(4, members=4, advice="to grow further: replicas 5")
        assert namespace.voters() == {4}
        while namespace.leaders() == ["zk-3"]:
            operator.restart("zk-3").expect(0)
        change_to(4, members=3, advice="apply replicas 3")
        operator.check(Chart(kind="own-program")).expect(0)
        namespace.apply_chart(Chart(kind="own-program"))
        namespace.wait_until_serving(3)
    assert namespace.voters() == {3}
    operator("check").expect(0)
