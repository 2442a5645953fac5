"""The gates. Each asks a survey one question, and answers pass, fail or unknown, with evidence.

A gate names its sources in the order in which it trusts them. For a change it requires more facts (R8).
"""
