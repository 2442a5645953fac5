"""The limit on one answer, which is the same for servers, AdminServers and programs on hosts."""

MAX_ANSWER = 4 * 1024 * 1024
"""The most bytes to read of one answer. The largest real ones (`cons` with 20,000 clients) are smaller."""
