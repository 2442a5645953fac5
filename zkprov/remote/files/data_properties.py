"""The system properties that ZooKeeper's data may depend on. Nothing here opens a file."""

import re

from ..logins.names import SETTING_PREFIX, properties_in
from ..secrets.disclosure import public_value
from .zoo_cfg import properties as lines_in

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Callable, Dict, List

OF_LOADING = re.compile(
    r"jute\.maxbuffer|zookeeper\.(extendedTypesEnabled|emulate353TTLNodes|jute\.maxbuffer\.extrasize"
    r"|digest\.enabled|serializeLastProcessedZxid\.enabled)"
)
OF_ACLS = re.compile(
    r"zookeeper\.(authProvider\..+|DigestAuthenticationProvider\.(digestAlg|enabled)"
    r"|kerberos\.remove(Host|Realm)FromPrincipal|security\.auth_to_local)"
)
FILES_WITH_FLAGS = ("zookeeper-env.sh", "java.env", "jvm_flags")
FLAG = re.compile(r"""-D[\w.]+=[\w.-]+(?![^\s"';])""")
COMMENT = re.compile(r"(?m)(?:^|[ \t])#.*")


def relevant(flags: "List[str]", lines: "Dict[str, str]") -> "Dict[str, str]":
    """A line of zoo.cfg replaces a flag."""
    properties = properties_in(flags)
    properties.update((SETTING_PREFIX + key, value.strip()) for key, value in lines.items())
    return {name: value for name, value in properties.items() if OF_LOADING.fullmatch(name) or OF_ACLS.fullmatch(name)}


def public(properties: "Dict[str, str]") -> "Dict[str, str]":
    return {name: public_value(name, value) for name, value in properties.items()}


def of_backup(manifest: "Dict[str, Any]", text_of: "Callable[[str], str]") -> "Dict[str, str]":
    """Those of the server whose data a backup has. If its process was not seen, the saved files tell its flags."""
    paths = {entry["path"] for entry in manifest["files"]}

    def saved(name: str) -> str:
        return text_of("config/" + name) if "config/" + name in paths else ""

    flags = manifest.get("flags")
    if flags is None:
        flags = [flag for name in FILES_WITH_FLAGS for flag in FLAG.findall(COMMENT.sub("", saved(name)))]
    return public(relevant(flags, lines_in(saved("zoo.cfg"))))
