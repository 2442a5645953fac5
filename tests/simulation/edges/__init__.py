"""What zkprov gets in place of sockets, SSH and disks."""
