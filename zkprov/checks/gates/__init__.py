"""The gates. Each asks a survey one question, and answers pass, fail or unknown."""
