"""What all changing commands do: plan, show, ask, run and report."""
