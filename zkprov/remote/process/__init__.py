"""The processes of a host, the server among them, and the fence."""
