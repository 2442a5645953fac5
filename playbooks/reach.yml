# Checks that Ansible reaches the host, and becomes root there. It changes nothing.
#   ansible-playbook -i INVENTORY -l HOST reach.yml
# zkprov runs it before it stops a server that needs another playbook to return.
- name: Reach
  hosts: all
  serial: 1
  gather_facts: false
  become: true
  any_errors_fatal: true
  roles: [zkprov]
  tasks:
    - name: Ping the host
      ansible.builtin.ping:
