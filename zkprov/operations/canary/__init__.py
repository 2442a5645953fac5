"""The command `canary`: numbered writes during maintenance that other tools do."""
