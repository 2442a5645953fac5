"""An ensemble whose servers are the pods of a StatefulSet."""
