"""Files that come with zkprov: playbooks, templates, and the programs that run on hosts with the standard library alone."""

import re
from functools import lru_cache
from pathlib import Path

PACKAGE = Path(__file__).parent
_program_names: dict[str, str] = {}


def resource_folder(name: str) -> Path:
    """The folder `name`. A wheel has `playbooks` and `templates` in the package; a checkout and an editable install have them beside it."""
    inside = PACKAGE / name
    return inside if inside.is_dir() else PACKAGE.parent / name


def resource_text(folder: str, name: str) -> str:
    """The text of a file that comes with zkprov."""
    return (resource_folder(folder) / name).read_text()


def module_text(name: str) -> str:
    """The text of the module `name` of `remote`."""
    return resource_text("remote", f"{name}.py")


@lru_cache(maxsize=16)
def program(name: str) -> str:
    """The text of a program that runs on hosts: the module `name` of `remote`, after the modules that it imports."""
    texts: dict[str, str] = {}

    def add(module: str) -> None:
        text = module_text(module)
        for imported in re.findall(r"^    from \.(\w+) import", text, re.MULTILINE):
            if imported not in texts:
                add(imported)
        texts[module] = text

    add(name)
    whole = "\n".join(texts.values())
    _program_names[whole] = name
    return whole


def program_name(text: str) -> str:
    """The name for which `program` has returned `text`."""
    return _program_names.get(text, "a program")
