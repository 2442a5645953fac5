"""The command `lab` and its subcommands."""
