"""Makes the parts of the documentation that come from the code. It is not in the wheel."""
