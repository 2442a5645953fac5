"""What earlier releases have stored. No other folder knows an old format."""
