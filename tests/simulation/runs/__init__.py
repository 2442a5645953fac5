"""What the runs of all commands share: gates, time limits, undoing, `resume` and `abort`."""
