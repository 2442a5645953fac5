"""zkprov on a real Kubernetes of one node.

The cluster of these tests needs root, micromamba, 700 MB of downloads, and control groups of version 1.

Boot with `systemd.unified_cgroup_hierarchy=0` for these. Its logs are in pytest's temporary folder, below `cluster0/logs`.
"""
