"""The commands that change an ensemble, and those that control their runs."""
