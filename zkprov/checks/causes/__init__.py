"""Why a member is down, hangs or does not serve."""
