"""Java programs for tests. The jars come from Maven Central, once, with the lab's downloader."""

from __future__ import annotations

import contextlib
import fcntl
import hashlib
import json
import subprocess
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import requests
from jgo.maven import MavenContext

from tests.support.debian import Missing
from tests.support.pace import patient
from zkprov.lab.download import CheckedResolver, NoSuchFile
from zkprov.lab.provision import java
from zkprov.system.user_folders import cache_home

SMALL_JVM = ("-Xmx256m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC")
_REPEATS = 3
_COMPILER = "org.eclipse.jdt:ecj:3.42.0"
"""The Java of the lab has none."""


def classpath_of(name: str, wanted: Sequence[str], *, complete: bool = False) -> str:
    """The jars of `wanted` and of their dependencies, known in the cache as `name`. They are downloaded if missing or damaged.

    `complete`: whether `wanted` has all dependencies already
    Raises `Missing` if Maven Central cannot be reached.
    """
    repository = cache_home() / "maven"
    known = cache_home() / "releases" / f"{name}.json"
    known.parent.mkdir(parents=True, exist_ok=True)
    with (known.parent / ".lock").open("a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        jars = json.loads(known.read_text()) if known.is_file() else {}
        if not jars or any(_digest(repository / jar) != digest for jar, digest in jars.items()):
            for jar in jars:
                (repository / jar).unlink(missing_ok=True)
            try:
                paths = _download_patiently(repository, wanted, complete)
            except (requests.RequestException, NoSuchFile) as problem:
                raise Missing(f"{name} cannot be downloaded from Maven Central: {problem}") from None
            jars = {str(path.relative_to(repository)): _digest(path) for path in paths}
            known.write_text(json.dumps(jars))
    return ":".join(str(repository / jar) for jar in jars)


def listed_classpath(file: Path) -> str:
    """The jars that a file lists, one a line, with all their dependencies."""
    wanted = [line for line in file.read_text().splitlines() if not line.startswith("#")]
    return classpath_of(f"{file.stem}-{_digest(file)[:8]}", wanted, complete=True)


def compile_java(source: Path, classpath: str, folder: Path) -> None:
    """Writes the classes of `source` into `folder`."""
    compiler = classpath_of("ecj-3.42.0", [_COMPILER], complete=True)
    options = ("-source", "11", "-target", "11", "-nowarn", "-cp", classpath, "-d", str(folder))
    subprocess.run([java(), "-jar", compiler, *options, str(source)], check=True, timeout=patient(60))


def _digest(path: Path) -> str:
    return hashlib.sha256(path.read_bytes()).hexdigest() if path.is_file() else ""


def _download_patiently(repository: Path, wanted: Sequence[str], complete: bool) -> list[Path]:
    """A mirror may be slow while it fetches a file itself. The files of an earlier attempt are not downloaded again."""
    for _ in range(_REPEATS):
        with contextlib.suppress(requests.ConnectionError, requests.Timeout):
            return _download(repository, wanted, complete)
    return _download(repository, wanted, complete)


def _download(repository: Path, wanted: Sequence[str], complete: bool) -> list[Path]:
    context = MavenContext(repo_cache=repository, resolver=CheckedResolver(lambda _file, _bytes: None), timeout=20)
    named = [context.create_dependency(jar) for jar in wanted]
    direct, transitive = (named, []) if complete else context.resolver.resolve(named)
    needed = [
        d.artifact
        for d in (*direct, *transitive)
        if not d.optional and d.scope in (None, "compile", "runtime") and not d.artifact.classifier
    ]
    with ThreadPoolExecutor(max_workers=6) as pool:
        return list(pool.map(lambda artifact: artifact.resolve(), needed))
