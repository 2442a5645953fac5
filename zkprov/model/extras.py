"""The advice for a missing extra. zkprov is in no package index, so a package with its name there would be another one."""

from zkprov.model.text.shell import shell_command


def how_to_install(extra: str) -> str:
    return "in your clone of zkprov's repository, run: " + shell_command("pipx install --force {}", f".[{extra}]")
