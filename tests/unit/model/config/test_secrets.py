"""Secrets in files are neither shown nor part of the compared text, but equal ones are recognized."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from zkprov.model.config.jvm_flags import flags_of
from zkprov.model.config.secrets import NOT_SHOWN, Seal, holds_secret, shown
from zkprov.model.config.zoo_cfg import scan_zoo_cfg
from zkprov.model.disclosure import HIDDEN
from zkprov.model.errors import BadInput
from zkprov.model.host.installed import Installed
from zkprov.operations.configure.diff import WantedFiles, drift_of, unit_settings

SEAL = Seal(b"k")
CANARY = "c4nary"
HOLDERS = [
    ("zoo.cfg", "ssl.keyStore.password={}\n"),
    ("zoo.cfg", "ssl.keyStore.password = \\\n   {}\n"),
    ("zoo.cfg", "ssl.keyStore.password {}\n"),
    ("zoo.cfg", "#ssl.keyStore.password={}\n"),
    ("zoo.cfg", "  ! # DigestAuthenticationProvider.superDigest : super:{}\n"),
    ("zoo.cfg", "ssl.keyStore.pass\\\n  word:{}\n"),
    ("zoo.cfg", "\\u0070assword={}\n"),
    ("zoo.cfg", "#\\u0070assword={}\n"),
    ("zoo.cfg", "# it was DigestAuthenticationProvider.superDigest super:{}\n"),
    ("zoo.cfg", "#ssl.keyStore.password=ab\\\n#  {}\ntickTime=2000\n"),
    ("zoo.cfg", "#ssl.keyStore.password=ab\\\n  {}\ntickTime=2000\n"),
    ("zoo.cfg", "!ssl.keyStore.password : ab\\\n  x={}\n"),
    ("zoo.cfg", "4lw.commands.whitelist=srvr,\\\nDigestAuthenticationProvider.superDigest=super:{}\n"),
    ("zoo.cfg", "metricsProvider.token={}\n"),
    ("zoo.cfg", "metricsProvider.pushUrl=http://bob:{}@proxy/\n"),
    ("zoo.cfg", "admin.commandURL=http://bob:{}@proxy/\n"),
    ("zoo.cfg", "#x.y {}\n"),
    ("zoo.cfg", "# pin = {}\n"),
    ("zoo.cfg", "tickTime=2000\\\npin={}\n"),
    ("zoo.cfg", "server.1=zk1:2888:3888\\\npin={}\n"),
    ("log4j.properties", "log4j.appender.MAIL.SMTPPass={}\n"),
    ("jvm_flags", "-Dpin={}\n"),
    ("jvm_flags", "-javaagent:/opt/agent.jar=license={}\n"),
    ("jvm_flags", "-XX:OnError=page {}\n"),
    ("unit", "[Service]\nEnvironment=PIN={}\n"),
    ("unit", '[Service]\nEnvironment="JVMFLAGS=-Xmx1g -Dpin={}"\n'),
    ("unit", "[Service]\nExecStartPre=/bin/login {}\n"),
    ("unit", "[Service]\nExecStartPre=/bin/login --key /{}\n"),
    ("unit", "[Service]\nExecStartPre=/bin/login -p{}\n"),
    ("unit", "[Service]\nSetCredential=pin:{}\n"),
    ("unit", "[Unit]\nDocumentation=https://wiki/zk?key={}\n"),
    ("logback.xml", "<url>https://hooks.example/{}</url>\n"),
    ("logback.xml", "<pin><![CDATA[a>{}]]></pin>\n"),
    ("logback.xml", '<property name="pin" value="a>{}"/>\n'),
    ("logback.xml", "<!-- <pin>{}</pin> -->\n"),
    ("jvm_flags", "# -Dssl.keyStore.password={}\n"),
    ("jvm_flags", "-Xmx1g -Dssl.keyStore.password={}\n"),
    ("jvm_flags", '"-Dssl.keyStore.password=\\\n  {}"\n'),
    ("jvm_flags", "-Dzookeeper.DigestAuthenticationProvider.superDigest=super:{}\n"),
    ("jvm_flags", ' "-Dssl.keyStore.password={} x"\n'),
    ("unit", "[Service]\nEnvironment=KEYSTORE_PASSWORD={}\n"),
    ("unit", '[Service]\nEnvironment="A=b" "KEYSTORE_PASSWORD=a {} c"\nUser=zookeeper\n'),
    ("unit", "[Service]\nExecStart=java -Dx.password=\\\n  {}\\\n -cp x\nUser=zookeeper\n"),
    ("unit", "[Service]\nEnvironment=KEYSTORE_PASSWORD=\\\n# a comment\n{}\nUser=zookeeper\n"),
    ("unit", "[Service]\nExecStart=agent --password {}\n"),
    ("logback.xml", "<password>{}</password>\n"),
    ("logback.xml", '<property name="smtp.password"\n  value="{}"/>\n'),
    ("logback.xml", '<param name="password">{}</param>\n'),
    ("logback.xml", "<!-- the password: {} -->\n"),
    ("logback.xml", '<smtpPassword a="b">\n  {}\n</smtpPassword>\n'),
    ("logback.xml", '<property name="smtp.password" value="{}"/>\n'),
]


@pytest.mark.parametrize(("name", "text"), HOLDERS)
def test_a_secret_is_in_neither_the_shown_nor_the_sealed_text(name: str, text: str) -> None:
    with_it = text.format(CANARY)
    sealed = SEAL.text(name, with_it)
    for told in (shown(name, with_it), sealed, shown(name, sealed)):
        assert CANARY not in told
    assert HIDDEN in shown(name, with_it) and HIDDEN in shown(name, sealed)
    assert "(hidden:" not in shown(name, sealed)


@pytest.mark.parametrize(("name", "text"), [h for h in HOLDERS if not h[1].lstrip().startswith(("#", "!"))])
def test_only_equal_secrets_have_equal_seals(name: str, text: str) -> None:
    one, same, other = (SEAL.text(name, text.format(secret)) for secret in (CANARY, CANARY, "another"))
    assert one == same != other
    assert Seal(b"another command").text(name, text.format(CANARY)) != one


@given(st.text(st.characters(min_codepoint=33, max_codepoint=126, exclude_characters="\\"), min_size=12))
def test_no_secret_survives(secret: str) -> None:
    for name, text in (
        ("zoo.cfg", f"a=b\nssl.trustStore.password={secret}\nc=d\n"),
        ("jvm_flags", f"-Dsecret={secret}\n"),
    ):
        assert secret not in shown(name, text).replace(HIDDEN, "")
        assert secret not in SEAL.text(name, text)


def test_harmless_values_are_shown_unchanged() -> None:
    for name, text in (
        (
            "zoo.cfg",
            "# a comment \\\nserver.1=secret-zk1:2888:3888;2181\nssl.keyStore.location=/etc/zookeeper/key.pem\ntickTime = 2000\n",
        ),
        ("jvm_flags", "-Xmx1g\n-Dzookeeper.snapCount=9\n"),
        ("unit", "[Service]\nExecStart=java -Xmx1g \\\n  -cp x\n"),
        ("logback.xml", '<configuration>\n<root level="WARN"/>\n</configuration>\n'),
        ("myid", "1\n"),
    ):
        assert shown(name, text) == SEAL.text(name, text) == text


def test_what_cannot_be_read_is_not_shown() -> None:
    assert shown("zoo.cfg", "password=\\uZZZZ c4nary\n") == NOT_SHOWN
    with pytest.raises(BadInput):
        SEAL.text("zoo.cfg", "password=\\uZZZZ\n")


def test_a_sentence_about_a_password_hides_no_setting() -> None:
    assert "tickTime=2000" in shown("zoo.cfg", "# the password is in C:\\vault\\\ntickTime=2000\n")


@pytest.mark.parametrize(
    ("name", "text", "secret"),
    [
        ("zoo.cfg", "DigestAuthenticationProvider.superDigest=super:x\n", True),
        ("zoo.cfg", "#ssl.keyStore.password=x\n", False),
        ("jaas.conf", 'Server { x.Login required user_kafka="x"; };', True),
        ("jvm_flags", "-Xmx1g\n", False),
        ("logback.xml", "<password>x</password>", True),
        ("zoo.cfg", "vendor.mode=fast\n", False),
        ("jvm_flags", "-Dvendor.mode=fast\n-Djava.security.auth.login.config=/etc/zookeeper/jaas.conf\n", False),
        ("logback.xml", "<host>logs</host>", False),
    ],
)
def test_files_with_a_password_are_recognized(name: str, text: str, secret: bool) -> None:
    assert holds_secret(name, text) is secret


def test_a_secret_in_a_continued_line_is_in_no_document() -> None:
    """A disk's settings go into documents, plans and the journal."""
    text = "4lw.commands.whitelist=srvr,\\\nDigestAuthenticationProvider.superDigest=super:c4nary\n#password=c4nary\n"
    assert CANARY not in str(scan_zoo_cfg(text, "zoo.cfg").public_settings)
    assert CANARY not in str(flags_of(["-Dzookeeper.a=b,ssl.keyStore.password=c4nary"]))
    there = Installed(files={"zoo.cfg": SEAL.text("zoo.cfg", text)})
    for wanted in ("tickTime=2000\n", "4lw.commands.whitelist=srvr\n"):
        assert CANARY not in str(drift_of(WantedFiles({"zoo.cfg": SEAL.text("zoo.cfg", wanted)}), there))


def test_a_comment_with_a_backslash_hides_no_harmless_setting():
    text = "#vendor.list=a,\\\nmaxClientCnxns=60\n"
    assert Seal(b"k").text("zoo.cfg", text).endswith("\nmaxClientCnxns=60\n")


def test_a_continued_line_of_a_unit_stays_one_setting():
    unit = "[Service]\nExecStart=/usr/bin/java -Dvendor.pin=1 \\\n  -Xmx1g Main\n"
    assert list(unit_settings(Seal(b"k").text("zookeeper.service", unit))) == ["Service.ExecStart"]


@pytest.mark.parametrize(("name", "text"), [("logback.xml", "<password >x</password>"), ("jvm_flags", "--password x")])
def test_a_password_in_any_form_makes_a_file_private(name, text):
    assert holds_secret(name, text)
