"""All commands, on hosts that are broken, silent or slow, or that have containers or pods."""
