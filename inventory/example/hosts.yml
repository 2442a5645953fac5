# An ensemble is a group of hosts. This one starts with three. See docs/start/inventory.md.
# To add a server, uncomment its line and run `zkprov add-node` with its name.
all:
  children:
    kafka_zk:
      hosts:
        zk1: {ansible_host: 10.0.0.11}
        zk2: {ansible_host: 10.0.0.12}
        zk3: {ansible_host: 10.0.0.13}
        # zk4: {ansible_host: 10.0.0.14}
        # An observer serves clients, but has no vote.
        # zk5: {ansible_host: 10.0.0.15, zkprov_role: observer}
