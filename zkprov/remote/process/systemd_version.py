"""The version of this host's systemd."""

import re
import subprocess


def systemd_version() -> int:
    """Such as 252; 0 if it is unknown."""
    try:
        said = subprocess.check_output(["systemctl", "--version"], stdin=subprocess.DEVNULL, timeout=20)
    except (OSError, subprocess.SubprocessError):
        return 0
    found = re.match(rb"systemd (\d+)", said)
    return int(found.group(1)) if found else 0
