"""What many tests share: surveys, plans, hosts and servers that are made for a test."""
