"""`python -m bench._run MODULE`: runs a benchmark, and gives a crash another exit code than a missed limit.

Python itself ends with 1 after an exception, and after `SystemExit` with a message.
"""

from __future__ import annotations

import runpy
import sys
import traceback

CRASHED = 70


def main() -> int:
    module = sys.argv.pop(1)
    try:
        runpy.run_module(module, run_name="__main__", alter_sys=True)
    except SystemExit as end:
        if end.code is None or isinstance(end.code, int):
            return end.code or 0
        print(end.code, file=sys.stderr)
        return CRASHED
    except Exception:
        traceback.print_exc()
        return CRASHED
    return 0


if __name__ == "__main__":
    sys.exit(main())
