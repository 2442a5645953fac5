"""The test runner behind `make test` and `make test-all`."""
