"""How a server would start, and what would make that fail."""
