"""One ensemble in memory, under the real command line. `docs/testing.md` explains it."""
