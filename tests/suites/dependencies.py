"""Decides which files of a checkout a test depends on. Its pass stays valid until one of them changes.

A test file depends on the product, on the modules that it imports, on their data, and on each file that they name.
So an edit of the manual repeats only the tests that read that page.
"""

from __future__ import annotations

import ast
import hashlib
import re
from collections.abc import Iterable, Iterator, Mapping
from functools import cache
from pathlib import PurePosixPath

PRODUCT = ("zkprov", "playbooks", "templates", "pyproject.toml", "requirements/main.lock", "requirements/kerberos.lock")
CHECKS_ALL_FILES = "tests/unit/project/"
VERSION_FILE = "zkprov/__init__.py"
_VERSION = re.compile(rb"^__version__ = .*", re.MULTILINE)


class Checkout:
    """`contents`: path → bytes, of all its files."""

    def __init__(self, contents: Mapping[str, bytes]) -> None:
        self._contents = contents
        self._hashes = {path: hashlib.sha256(content).hexdigest() for path, content in contents.items()}
        self._all = self._digest_of(contents)
        if VERSION_FILE in contents:
            self._hashes[VERSION_FILE] = hashlib.sha256(_VERSION.sub(b"", contents[VERSION_FILE])).hexdigest()
        self._below = cache(self._files_below)
        self._used_by = cache(self._read_uses)
        self._product = self._digest_of(file for path in PRODUCT for file in self._below(path))

    def digest_for(self, test_file: str) -> str:
        """Changes when something changes that the tests of this file depend on."""
        if test_file.startswith(CHECKS_ALL_FILES):
            return self._all
        return self._product + self._digest_of(self._files_for(test_file))

    def _digest_of(self, files: Iterable[str]) -> str:
        lines = "".join(f"{file} {self._hashes[file]}\n" for file in sorted(files))
        return hashlib.sha256(lines.encode()).hexdigest()[:16]

    def _files_for(self, test_file: str) -> set[str]:
        conftests = [f"{folder}/conftest.py" for folder in PurePosixPath(test_file).parents]
        found: set[str] = set()
        waiting = [test_file, *conftests]
        while waiting:
            file = waiting.pop()
            if file in found or file not in self._contents or file.split("/")[0] in PRODUCT:
                continue
            found.add(file)
            if file.endswith(".py"):
                waiting += self._used_by(file)
        return found

    def _read_uses(self, module: str) -> list[str]:
        """The files that this module may use directly. Not all of them exist."""
        path = PurePosixPath(module)
        try:
            tree = ast.parse(self._contents[module])
        except SyntaxError:
            return []  # its tests fail
        used = [f"{folder}/__init__.py" for folder in path.parents]
        used += [file for name in _imports_in(tree) for file in _files_of_module(name)]
        for text in _texts_in(tree):
            used += [text, f"{path.parent}/{text}"]
            if "." in text:
                used += _files_of_module(text)  # as in `python -m tests.soak`
        used += [file for named in _paths_in(tree) for file in self._below(named)]
        if len(path.parts) > 2:
            used += [file for file in self._below("/".join(path.parts[:2])) if not file.endswith(".py")]
        return used

    def _files_below(self, path: str) -> list[str]:
        """`path`: a file or a folder."""
        return [file for file in self._contents if file == path or file.startswith(f"{path}/")]


def _files_of_module(name: str) -> list[str]:
    path = name.replace(".", "/")
    return [f"{path}.py", f"{path}/__init__.py", f"{path}/__main__.py"]


def _imports_in(tree: ast.AST) -> Iterator[str]:
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and node.module:
            yield node.module
            yield from (f"{node.module}.{alias.name}" for alias in node.names)


def _texts_in(tree: ast.AST) -> set[str]:
    return {node.value for node in ast.walk(tree) if isinstance(node, ast.Constant) and isinstance(node.value, str)}


def _paths_in(tree: ast.AST) -> Iterator[str]:
    """The fixed beginning of each path: `docs/schema` for `ROOT / "docs" / "schema" / name`."""
    divisions = [node for node in ast.walk(tree) if isinstance(node, ast.BinOp) and isinstance(node.op, ast.Div)]
    continued = {division.left for division in divisions}
    for division in divisions:
        if division not in continued and (path := _fixed_beginning(division)):
            yield path


def _fixed_beginning(node: ast.expr) -> str:
    parts: list[str] = []
    while isinstance(node, ast.BinOp) and isinstance(node.op, ast.Div):
        if isinstance(node.right, ast.Constant):
            parts.insert(0, str(node.right.value))
        elif isinstance(node.right, ast.JoinedStr) and isinstance(first := node.right.values[0], ast.Constant):
            parts = [str(first.value).rpartition("/")[0]]
        else:
            parts = []
        node = node.left
    return "/".join(parts).rstrip("/")
