"""Compiles the trial into `zkprov/remote/start/trial.jar`, because hosts have no compiler. It needs a JDK: `make trial`."""

import hashlib
import subprocess
import tempfile
import zipfile
from pathlib import Path

HERE = Path(__file__).parent
JAR = HERE.parents[1] / "zkprov/remote/start/trial.jar"
SOURCES = sorted(HERE.glob("*.java"))


def checksum_of_sources() -> bytes:
    """The jar has it as its comment, so that a test finds a jar that is out of date."""
    return hashlib.sha256(b"".join(source.read_bytes() for source in SOURCES)).hexdigest().encode()


def build() -> None:
    with tempfile.TemporaryDirectory() as folder, zipfile.ZipFile(JAR, "w") as jar:
        subprocess.run(
            ["javac", "--release", "8", "-g:none", "-Xlint:all,-options", "-d", folder, *SOURCES], check=True
        )
        for path in sorted(Path(folder).rglob("*.class")):
            # a ZipInfo has a fixed date, so that equal sources give an equal jar
            jar.writestr(zipfile.ZipInfo(str(path.relative_to(folder))), path.read_bytes(), zipfile.ZIP_DEFLATED)
        jar.comment = checksum_of_sources()


if __name__ == "__main__":
    build()
