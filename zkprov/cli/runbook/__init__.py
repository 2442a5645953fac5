"""The command `runbook` and its subcommands."""
