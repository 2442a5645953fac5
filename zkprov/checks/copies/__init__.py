"""Every copy of the data that zkprov can know of. Repairs decide from this list."""
