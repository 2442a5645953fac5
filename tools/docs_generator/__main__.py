"""`python -m tools.docs_generator` renews the generated pages and schemas of docs/, and the manual page tools/docs_generator/zkprov.1.

With `--check` it changes nothing, and exits with 1 if a page of docs/ is out of date.
"""

from __future__ import annotations

import argparse
import sys
from pathlib import Path

from tools.docs_generator import pages
from tools.docs_generator.man_page import man_page
from tools.docs_generator.schemas import schemas

PAGE = Path(__file__).with_name("zkprov.1")


def text() -> str:
    """The manual page. Each build of a wheel fills in the version."""
    return man_page("@VERSION@")


def check(root: Path = pages.ROOT) -> int:
    """Print the pages that are out of date, and return the exit code."""
    outdated = sorted(pages.outdated(root))
    if not outdated:
        return 0
    print("These pages differ from what they are made from:", *outdated, sep="\n  ")
    print(f"next  {pages.RENEW}")
    return 1


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tools.docs_generator", description=__doc__)
    parser.add_argument("--check", action="store_true")
    if parser.parse_args().check:
        return check()
    PAGE.write_text(text(), encoding="utf-8")
    for name, schema in schemas().items():
        (pages.ROOT / f"docs/schema/{name}.json").write_text(schema, encoding="utf-8")
    for name in pages.renew():
        print(f"renewed {name}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
