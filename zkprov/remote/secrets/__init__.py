"""The one rule for which values zkprov shows or stores."""
