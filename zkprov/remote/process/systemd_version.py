"""The version of this host's systemd."""

import re
import subprocess


def systemd_version() -> int:
    """Such as 252; 0 if it is unknown."""
    try:
        output = subprocess.check_output(["systemctl", "--version"], stdin=subprocess.DEVNULL, timeout=20)
    except (OSError, subprocess.SubprocessError):
        return 0
    match = re.match(rb"systemd (\d+)", output)
    return int(match.group(1)) if match else 0
