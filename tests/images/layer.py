"""Writes image layers and image archives. The same content always gives the same bytes."""

from __future__ import annotations

import hashlib
import io
import json
import os
import platform
import tarfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path, PurePosixPath

from zkprov.system.user_folders import cache_home

_ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}


@dataclass(frozen=True)
class File:
    """`content`: a text, or a file of this machine."""

    content: str | Path
    mode: int = 0o644
    owner: int = 0


@dataclass(frozen=True)
class Folder:
    mode: int = 0o755
    owner: int = 0


@dataclass(frozen=True)
class Link:
    target: str


Entry = File | Folder | Link
Tree = dict[str, Entry]
"""Absolute path in the image → what is there. Missing parent folders are added, and belong to root."""


@dataclass(frozen=True)
class Image:
    """`archive`: for `docker load`, `podman load` and `ctr images import`."""

    name: str
    archive: Path


def cached_image(name: str, trees: Sequence[Tree], settings: Mapping[str, object]) -> Image:
    """The image with one layer for each tree. `settings` has the keys of an image's configuration, such as `Env`."""
    recipe = json.dumps([name, settings, [_describe(tree) for tree in trees]])
    key = hashlib.sha256(recipe.encode()).hexdigest()[:16]
    archive = cache_home().with_name("zkprov-tests") / "images" / f"{key}.tar"
    if not archive.exists():
        with _written_whole(archive) as unfinished:
            _write_archive(unfinished, name, [_pack(tree) for tree in trees], settings)
    return Image(name, archive)


def _describe(tree: Tree) -> list[str]:
    """Lines that change when the tree changes. A file of this machine counts by its content, not by its path."""
    lines = []
    for path, entry in sorted(tree.items()):
        if isinstance(entry, File):
            lines.append(f"{path} {entry.mode} {entry.owner} {hashlib.sha256(_read(entry)).hexdigest()}")
        else:
            lines.append(f"{path} {entry}")
    return lines


def _read(file: File) -> bytes:
    return file.content.read_bytes() if isinstance(file.content, Path) else file.content.encode()


@contextmanager
def _written_whole(path: Path) -> Iterator[Path]:
    """Yields a file to write, which then becomes `path`. Several test workers may do this at once."""
    path.parent.mkdir(parents=True, exist_ok=True)
    unfinished = path.with_suffix(f".{os.getpid()}")
    try:
        yield unfinished
        unfinished.replace(path)
    finally:
        unfinished.unlink(missing_ok=True)


def _pack(tree: Tree) -> bytes:
    parents: Tree = {str(parent): Folder() for path in tree for parent in PurePosixPath(path).parents[:-1]}
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w", format=tarfile.GNU_FORMAT) as tar:
        for path, entry in sorted((parents | tree).items()):
            _add(tar, path.removeprefix("/"), entry)
    return packed.getvalue()


def _add(tar: tarfile.TarFile, name: str, entry: Entry) -> None:
    header = tarfile.TarInfo(name)
    content = b""
    if isinstance(entry, Link):
        header.type = tarfile.SYMTYPE
        header.linkname = entry.target
    else:
        header.mode = entry.mode
        header.uid = header.gid = entry.owner
        if isinstance(entry, Folder):
            header.type = tarfile.DIRTYPE
        else:
            content = _read(entry)
    header.size = len(content)
    tar.addfile(header, io.BytesIO(content))


def _write_archive(path: Path, name: str, layers: Sequence[bytes], settings: Mapping[str, object]) -> None:
    digests = [hashlib.sha256(layer).hexdigest() for layer in layers]
    configuration = {
        "architecture": _ARCHITECTURES[platform.machine()],
        "os": "linux",
        "config": settings,
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{digest}" for digest in digests]},
    }
    encoded = json.dumps(configuration).encode()
    configuration_name = f"{hashlib.sha256(encoded).hexdigest()}.json"
    members = {f"{digest}.tar": layer for digest, layer in zip(digests, layers, strict=True)}
    manifest = [{"Config": configuration_name, "RepoTags": [name], "Layers": list(members)}]
    members |= {configuration_name: encoded, "manifest.json": json.dumps(manifest).encode()}
    with tarfile.open(path, "w") as tar:
        for member, content in members.items():
            header = tarfile.TarInfo(member)
            header.size = len(content)
            tar.addfile(header, io.BytesIO(content))
