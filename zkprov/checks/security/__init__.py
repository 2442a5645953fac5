"""The gates for TLS and SASL."""
