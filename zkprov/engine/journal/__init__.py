"""What is recorded about runs on this machine: plans, events and results."""
