"""The parts of `Ensemble`. They do not import it; the code in the other folders does."""
