"""`zkprov sync`: makes the ensemble match the inventory, by a plan that consists of the other changes."""
