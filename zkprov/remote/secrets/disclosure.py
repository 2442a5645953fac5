"""The one rule for what zkprov shows or stores of a setting, a JVM flag, a URL or a quoted line.

A value is shown only if its name is known to be harmless (`harmless_names`), or if it is `true` or `false`. Programs on
hosts use this module, and zkprov itself uses it through `zkprov.model.disclosure`. Every pattern takes linear time.

`names_password` answers another question: whether a value is surely a secret. That decides permissions of files and
refusals, where a wrong guess would break a working host. It never permits showing a value.

By type of file, zkprov shows:

- `zoo.cfg`, `-D` flags: the settings of ZooKeeper 3.4 to 3.9 except its passwords, and common ones of Java; `true` and
  `false`. It hides every other value.
- other JVM flags: Java's own options, such as `-Xmx`. It hides the options of agents; commands such as `-XX:OnError`.
- units, environment variables: systemd's common directives, the variables of `zkServer.sh`, paths, and flags as above.
  It hides the rest of the line from the first other word.
- `logback.xml`, `log4j.properties`: levels, patterns, files and sizes. It hides every other value.
- `jaas.conf`: names of users, modules and keytabs. It hides every other value.
- URLs: host, port, and the name of a ZooKeeper archive. It hides user, password, query and the rest of the path.
- comments, quoted logs and commands: sentences. It hides `NAME=VALUE` and URLs as above, and what follows a word such
  as `password:`.
"""

import re

from .harmless_names import (
    DIRECTIVE_NAMES,
    FLAG_VARIABLE_NAMES,
    LOGGED_NAMES,
    SETTING_FAMILIES,
    SETTING_NAMES,
    VARIABLE_NAMES,
)

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Callable, Iterable, Optional


HIDDEN = "(hidden)"
_PASSWORD_WORDS = ("password", "passwd", "secret", "digest", "jaas", "credential")
_NO_PASSWORDS = (
    "passwordpath",
    "digest.enabled",
    "digestalg",
    "digestauthenticationprovider.enabled",
    "jaasloginrenew",
)
_SECRET_HINT = re.compile(r"(?i)passw|passphrase|pwd|secret|digest|credential|token|bearer|api.?key|\Auser_")
"""For sentences, which have no names to look up. In a JAAS file, `user_NAME` has the password of NAME."""
_WITH_EQUALS = ("superUser", "auth_to_local")
"""Settings whose values have `=`, such as the subject of a certificate."""

_NAME_IN_VALUE = re.compile(r"""(?<![^\s=:,;"'])([^\s=:,;"']+)(?:\s*([=:])\s*|(?<=\.superDigest)\s+)(?=\S)""")
_WORD_AFTER_BLANK = re.compile(r"(?<=\s)(?<!,\s)#?([A-Za-z][\w.-]*)[\s=:]+(?=[^\s=:])")
_NAME_IN_TEXT = re.compile(r"""(?<![\w.-])([\w.-]+)(["']?\s*[=:]\s*|\s+)(?=\S)""")
_VALUE_IN_TEXT = re.compile(r"""(?:"(?:\\.|[^"\\])*"?|'[^']*'?|\S)+""")
"""Quoted parts may have blanks, and may be cut off."""
_USER_AND_PASSWORD = re.compile(r"[^\s:]{1,200}:\S")
_LOGGED_NUMBER = re.compile(r"(-?\d+|0x[0-9a-f]+)[]),;.']*")

_URL_IN_TEXT = re.compile(r"""(?<![\w+.-])[\w+.-]+://[^\s"<>`]*""")
_URL_HOST = re.compile(r"(\[[0-9A-Fa-f:.]+\]|[\w.-]*)(:\d+)?")
_URL_SEGMENT = re.compile(
    r"|dist|commands|metrics|(apache-)?zookeeper(-\d[\d.]{0,12}(-bin)?)?(\.?tar\.gz(\.asc|\.sha512)?)?"
)

_JAVA_AGENT = re.compile(r"-(javaagent|agentlib|agentpath):")
_METRICS_AGENT = re.compile(r"-javaagent:[^=]+=([\w.-]+:)?\d+:/[\w./-]+")
"""Prometheus' JMX exporter, with its port and its configuration file."""
_JAVA_OPTION = re.compile(
    r"-X(?!X:On|run)|-XX:On\w+='?kill( -9)?( %p)?'?\Z|-verbose|-(ea|da):"
    r"|-(server|client|cp|classpath|jar|ea|da|esa|dsa|d64|noverify|showversion|(en|dis)ableassertions)\Z"
    r"|--(add-(opens|exports|modules)|class-path|enable-native-access|illegal-access)\b"
)
"""Options of Java itself. `-XX:OnError` and its like have a command, and `-Xrun` has the options of an agent."""


def is_harmless(name: str) -> bool:
    """Whether a setting or system property is known to hold no secret, with or without the prefix `zookeeper.`."""
    short = name[len("zookeeper.") :] if name.startswith("zookeeper.") else name
    return short in SETTING_NAMES or SETTING_FAMILIES.fullmatch(short) is not None


def names_password(name: str) -> bool:
    """Whether the name of a setting or system property says that its value is a secret. A path to a secret is none."""
    lower = name.lower()
    return not lower.endswith(_NO_PASSWORDS) and any(word in lower for word in _PASSWORD_WORDS)


def passes_password(command_line: str) -> bool:
    """Whether a command line, or one word of it, surely has a secret. A folder called `secrets` is none."""
    names = (match.group(1) for match in _NAME_IN_TEXT.finditer(command_line))
    return any(re.search(r"(?i)superDigest|passw|secret", name) for name in names)


def hints_at_secret(word: str) -> bool:
    """Whether a word in a sentence may be followed by a secret."""
    return _SECRET_HINT.search(word) is not None and not is_harmless(word)


def hide(_secret: str) -> str:
    return HIDDEN


def masked_from(text: str, at: "Optional[int]", mask: "Callable[[str], str]" = hide) -> str:
    """The text with `mask` applied to all from `at` on; unchanged if `at` is None."""
    return text if at is None else text[:at] + mask(text[at:])


def public_value(name: str, value: str, mask: "Callable[[str], str]" = hide) -> str:
    """The value of a setting or system property as it may be shown or stored."""
    return masked_from(value, hidden_in_value(name, value), mask)


def public_flag(flag: str) -> str:
    """A JVM flag as it may be shown or stored."""
    return masked_from(flag, hidden_in_flag(flag))


def hidden_in_value(name: str, value: str) -> "Optional[int]":
    """Where the hidden part of a setting's value begins; None if all of it may be shown."""
    if not is_harmless(name):
        says_nothing = value.lower() in ("", "true", "false") and not names_password(name)
        return None if says_nothing else 0
    if name.startswith(("server.", "group.", "weight.")) and "=" not in value:
        return None  # a host may be called `secret`
    if any(part in name for part in _WITH_EQUALS):
        return hidden_in_known_value(value)
    places = (hidden_in_known_value(value, may_have_equals=value.startswith("/")), _hidden_after_blank(value))
    return _earliest(places)


def _earliest(places: "Iterable[Optional[int]]") -> "Optional[int]":
    return min((at for at in places if at is not None), default=None)


def _hidden_after_blank(value: str) -> "Optional[int]":
    """Where a secret may begin in text that follows the real value: a comment, or a line that a backslash has joined."""
    for match in _WORD_AFTER_BLANK.finditer(value):
        word = match.group(1)
        is_unknown_setting = "." in word.strip(".") and not is_harmless(word)
        if hints_at_secret(word) or is_unknown_setting:
            return match.end()
    return None


def hidden_in_known_value(value: str, may_have_equals: bool = True) -> "Optional[int]":
    """Like `hidden_in_value`, for the value of a harmless name. After a backslash at the end of a line, it includes the next setting."""
    places = [password_in_value(value)]
    for match in _NAME_IN_VALUE.finditer(value):
        if match.group(2) == "=" and (not may_have_equals or hints_at_secret(match.group(1))):
            places.append(match.end())
            break
    for url in _URL_IN_TEXT.finditer(value):
        if public_url(url.group()) != url.group():
            places.append(url.start())
            break
    return _earliest(places)


def password_in_value(value: str) -> "Optional[int]":
    """Where a password begins that has its own name within a value; None if there is none."""
    for match in _NAME_IN_VALUE.finditer(value):
        if names_password(match.group(1)):
            return match.end()
    return None


def hidden_in_flag(flag: str) -> "Optional[int]":
    """Where the hidden part of a JVM flag begins; None if all of it may be shown."""
    name, equals, value = flag.partition("=")
    if flag.startswith("-D"):
        at = hidden_in_value(name[2:], value) if equals else None
    elif _METRICS_AGENT.fullmatch(flag):
        at = None
    elif flag.startswith("@") or _JAVA_OPTION.match(flag):
        at = hidden_in_known_value(value)
    elif equals:
        at = 0
    else:
        # the value of a short option may follow it at once
        has_no_value = _JAVA_AGENT.match(flag) or flag.startswith("--") or len(flag) <= 2
        return None if has_no_value else 2
    return None if at is None else len(name) + 1 + at


def public_url(url: str) -> str:
    """The URL without user, password, query, and the parts of its path that may be a token. A path is returned as it is."""
    scheme, separator, rest = url.partition("://")
    if not separator or scheme == "file":
        return url
    # a password may have any character that should have been escaped
    user, _, rest = rest.rpartition("@")
    place = re.split("[?#]", rest, maxsplit=1)[0]
    host, *segments = place.split("/")
    if not _URL_HOST.fullmatch(host) or re.search("[?#]", user):
        return scheme + separator + HIDDEN
    shown = [segment if _URL_SEGMENT.fullmatch(segment) else HIDDEN for segment in segments]
    before = HIDDEN + "@" if user else ""
    after = "?" + HIDDEN if place != rest else ""
    return scheme + separator + before + "/".join([host, *shown]) + after


def public_text(text: str) -> str:
    """A line of a log, a command or the message of another program, as it may be quoted."""
    text = _URL_IN_TEXT.sub(lambda match: _url_in_sentence(match.group()), text)
    parts = []
    done = 0
    for match in _NAME_IN_TEXT.finditer(text):
        name, separator = match.groups()
        # as in `/run/secrets: Permission denied`
        ends_path = text.endswith("/", 0, match.start()) and separator == ": "
        if match.start() < done or ends_path or not _hides_next_word(text, name, separator, match.end()):
            continue
        value = _VALUE_IN_TEXT.match(text, match.end())
        parts += [text[done : match.end()], HIDDEN]
        done = value.end() if value else len(text)
    return "".join(parts) + text[done:]


def _url_in_sentence(written: str) -> str:
    url = written.rstrip(".,:;'")
    return public_url(url) + written[len(url) :]


def _hides_next_word(text: str, name: str, separator: str, at: int) -> bool:
    """Whether the word at `at` is hidden. `name` and `separator` stand before it."""
    name = name[2:] if name.startswith("-D") else name
    if not separator.strip():
        is_login = name in ("-u", "--user") and _USER_AND_PASSWORD.match(text, at) is not None
        return is_login or (name.startswith("-") and hints_at_secret(name)) or name == "Bearer"
    if hints_at_secret(name):
        return not name.endswith(("Exception", "Error", "DIGEST-MD5"))
    if "=" not in separator or _is_known_in_text(name):
        return False
    # a longer word is neither a number nor `true`
    word = text[at : at + 40].split(maxsplit=1)[0]
    if "." in name:
        return hidden_in_value(name, word) is not None
    return separator == "=" and hidden_in_value(name, word) is not None and not _LOGGED_NUMBER.fullmatch(word)


def _is_known_in_text(name: str) -> bool:
    if is_harmless(name) or name in LOGGED_NAMES or name.startswith(("Exec", "zkprov_")) or name == "Environment":
        return True
    return any(names.fullmatch(name) for names in (VARIABLE_NAMES, FLAG_VARIABLE_NAMES, DIRECTIVE_NAMES))


def hidden_in_comment(comment: str) -> "Optional[int]":
    """Where the hidden part of a comment begins; None if all of it may be shown.

    That is after a setting that was commented out, after a word such as `password`, or at a URL with a hidden part.
    """
    public = public_text(comment)
    places = []
    if public != comment:
        places.append(_first_difference(comment, public))
    for number, word in enumerate(re.finditer(r"([^\s#!=:]+)([\s=:]*)", comment)):
        name = word.group(1)
        is_setting = number == 0 and ("=" in word.group(2) or "." in name.strip(".")) and not name.startswith("-")
        may_name_secret = hints_at_secret(name) or (is_setting and not _is_known_in_text(name))
        if word.end() < len(comment) and may_name_secret:
            places.append(word.end())
            break
    return min(places, default=None)


def _first_difference(text: str, other: str) -> int:
    """The first position at which both have different characters; the length of `text` if there is none."""
    for at, (char, other_char) in enumerate(zip(text, other)):
        if char != other_char:
            return at
    return len(text)
