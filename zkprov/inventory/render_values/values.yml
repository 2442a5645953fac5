# Renders the variables that have templates, for zkprov. It contacts no host, and shows nothing.
- name: Values
  hosts: localhost
  connection: local
  strategy: linear
  gather_facts: false
  become: false
  tasks:
    - name: Render the variables
      zkprov_values:
