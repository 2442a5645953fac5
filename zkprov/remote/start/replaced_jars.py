"""Finds the jars that the operator has replaced where the mounts of zkprov's drop-in hide them."""

import os
import re

from ..files.start_paths import start_folder
from ..software.jar_places import jar_places, jars_in_folder
from ..software.start_software import release_of_jar, server_jars_of
from .mounted_jars import library_of, linked_jars

INSTALLATION_S = 3600
"""A jar that was written this long after ZooKeeper's own is no part of the same installation."""


def replaced_jars(unit: str, classpath: "list[str]", lib: str) -> "list[str]":
    """The hidden jars that have changed, and that the release in `lib` does not make up for. `classpath`: the unit's own.

    A vendor's installation may have newer libraries than Apache's. The plan has shown these, so they do not count.
    """
    places = jar_places(classpath)
    servers = server_jars_of(classpath)
    mount_point = start_folder(unit) + "/former"  # it is made with the first drop-in, and stays empty
    if not places or not servers or not os.path.isdir(mount_point):
        return []
    since = min(os.stat(mount_point).st_mtime, os.stat(servers[0]).st_ctime + INSTALLATION_S)

    names = {places["folder"] + "/" + name: name for name in jars_in_folder(places["folder"])}
    names.update((jar, f"zookeeper-{release_of_jar(jar)}.jar") for jar in places["files"] if release_of_jar(jar))
    seen = list(filter(os.path.isfile, linked_jars(lib, places["folder"])))
    changed = [path for path in names if os.path.isfile(path) and os.stat(path).st_ctime > since]
    return [path for path in changed if is_lost(path, names[path], seen)]


def is_lost(path: str, name: str, seen: "list[str]") -> bool:
    """Whether the unit sees only older versions of this jar, or another file of its name."""
    others = {os.path.basename(jar): jar for jar in seen if library_of(os.path.basename(jar)) == library_of(name)}
    if name in others:
        return os.path.getsize(others[name]) != os.path.getsize(path)
    return bool(others) and all(version_of(other) < version_of(name) for other in others)


def version_of(name: str) -> "list[int]":
    return [int(number) for number in re.findall("[0-9]+", name[len(library_of(name)) :])]
