"""Parts that the steps of many capabilities share."""
