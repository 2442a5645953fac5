"""A stand-in for GitHub's command `gh`. Its first argument is the folder in which `github.py` keeps the service's state."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path


def main(state: Path, arguments: list[str]) -> None:
    assert os.environ["GH_TOKEN"]
    match arguments:
        case ["api", address, "--jq", query]:
            name = address.removeprefix(f"repos/{os.environ['GITHUB_REPOSITORY']}/actions/artifacts?name=")
            artifacts = [json.loads(path.read_text()) for path in state.glob(f"artifacts/*/{name}.json")]
            subprocess.run(["jq", "-r", query], input=json.dumps({"artifacts": artifacts}), text=True, check=True)
        case ["run", "download", run, "--name", name]:
            shutil.copytree(state / "artifacts" / run / name, ".", dirs_exist_ok=True)
        case ["pr", "comment", number, "--body-file", file]:
            shutil.copy(file, state / f"comment-{int(number):05}.md")
        case _:
            sys.exit(f"the stand-in for gh does not know {arguments}")


if __name__ == "__main__":
    main(Path(sys.argv[1]), sys.argv[2:])
