"""The classpath inside a unit, where the mounts of a drop-in hide the former release. The trial runs outside these mounts."""

import os
import re

from ..software.jar_places import jar_places, jars_in_folder, logging_jars_of
from ..software.start_software import jars_of_entry
from ..software.unit_command import JavaStart

LOGGING_PREFIXES = ("slf4j-", "logback-", "log4j-", "reload4j-")


def classpath_with_release(own: JavaStart, lib: str, mounted_jar: str) -> "list[str]":
    """The classpath of the unit's `own` start under zkprov's drop-in, with the release whose jars are in `lib`.

    `mounted_jar`: the jar that the drop-in shows in place of single jars; empty if the drop-in is not written yet
    """
    places = jar_places(own.classpath)
    if not places:
        return [lib + "/*", *own.classpath]
    manifests = [mounted_jar or jar for jar in places["files"]]
    logging = [jar for manifest in filter(os.path.exists, manifests) for jar in logging_jars_of(manifest)]
    classpath = replace_release(own.classpath, logging + linked_jars(lib, places["folder"]))
    # an unknown entry may have the logging library, so that of the release stands in
    return classpath if own.complete else [*classpath, lib + "/*"]


def reaches_mount(classpath: "list[str]", mounts: "list[list[str]]") -> bool:
    """Whether the classpath names a mounted jar, or all jars of a mounted folder. The host may have none there any more."""
    named = {os.path.dirname(entry) for entry in classpath if entry.endswith("/*")}
    named.update(entry for entry in classpath if entry.endswith(".jar"))
    targets = {os.path.realpath(mount[-1]) for mount in mounts}
    return not targets.isdisjoint(map(os.path.realpath, named))


def linked_jars(lib: str, former_folder: str) -> "list[str]":
    """The jars that `drop_in_files.LINK_JARS` would link. That script writes, so a survey cannot run it; a test compares both."""
    new = jars_in_folder(lib)
    former = jars_in_folder(former_folder)
    both_have_logback = all("logback-classic" in map(library_of, names) for names in (new, former))
    if not both_have_logback:
        new = [name for name in new if not name.startswith(LOGGING_PREFIXES)]
    replaced = {"netty-all", *map(library_of, new)}
    kept = [name for name in former if library_of(name) not in replaced]
    return [lib + "/" + name for name in new] + [former_folder + "/" + name for name in kept]


def library_of(name: str) -> str:
    """The name of a jar without its version."""
    return re.sub(r"(-[0-9].*)?\.jar\Z", "", name)


def listed_jars(classpath: "list[str]") -> "list[str]":
    """The entries that name single jars of the release's folder, and so find only jars of these names in its mount.

    Empty if all jars of a release reach the classpath: by a wildcard, or by the manifest of a mounted jar.
    """
    places = jar_places(classpath)
    if not places or places["files"]:
        return []
    folder = os.path.realpath(places["folder"])
    entries = [entry for entry in classpath if os.path.realpath(os.path.dirname(entry)) == folder]
    return [] if any(entry.endswith("/*") for entry in entries) else entries


def why_list_fails(listed: "list[str]", jars: "list[str]") -> str:
    """Names the first of the `listed_jars` that a start with `jars` lacks, and the remedy; empty if it has all."""
    seen = set(map(os.path.basename, jars))
    for entry in listed:
        if os.path.basename(entry) not in seen and os.path.isfile(entry):
            return f"the mount of its drop-in hides {entry}; {advice_for_list(listed)}"
    return ""


def advice_for_list(listed: "list[str]") -> str:
    return f"in its classpath, write {os.path.dirname(listed[0])}/* in the place of the single jars"


def replace_release(classpath: "list[str]", jars: "list[str]") -> "list[str]":
    """The classpath with `jars` in the place of its release, or in front if it has none."""
    places = jar_places(classpath)
    if not places:
        return jars + classpath
    folder = places["folder"] and os.path.realpath(places["folder"])
    listed = set(map(os.path.basename, listed_jars(classpath)))
    if listed:
        jars = [jar for jar in jars if os.path.basename(jar) in listed]

    def is_hidden(jar: str) -> bool:
        return os.path.realpath(jar) in places["files"] or os.path.realpath(os.path.dirname(jar)) == folder

    entries = []  # type: list[str]
    for entry in classpath:
        named = jars_of_entry(entry)
        visible = [jar for jar in named if not is_hidden(jar)]
        entries += [entry] if visible == named else jars + visible
    return list(dict.fromkeys(entries))
