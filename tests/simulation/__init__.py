"""One ensemble in memory, under the real command line. `docs/dev/testing.md` explains it."""
