"""ACLs, SASL and TLS."""
