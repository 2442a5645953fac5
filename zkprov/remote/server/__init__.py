"""Programs that change a server: its files, its unit and its release."""
