"""What zkprov uses of the machine on which it runs: the clock, threads, processes and notifications."""
