"""Latent faults: what a serving ensemble does not show, and what the next stop, election or promotion would."""
