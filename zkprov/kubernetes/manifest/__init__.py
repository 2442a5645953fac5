"""`zkprov check --manifest`: whether a manifest may be applied to a StatefulSet."""
