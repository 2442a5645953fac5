# Patches a host while its ZooKeeper server is stopped. Then zkprov reboots the host (docs/change/restart.md).
- name: Patch
  hosts: "{{ zkprov_host }}"
  become: true
  tasks:
    - name: Upgrade all packages (Debian)
      ansible.builtin.apt: {update_cache: true, upgrade: dist}
      when: ansible_facts['os_family'] == 'Debian'
    - name: Upgrade all packages (RHEL)
      # The module dnf fails on RHEL 8, whose own Python is too old for Ansible.
      ansible.builtin.command: dnf -y --refresh upgrade
      when: ansible_facts['os_family'] == 'RedHat'
