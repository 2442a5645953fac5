# Patches a host while its ZooKeeper server is stopped. Then zkprov reboots the host (docs/change/restart.md).
- name: Patch
  hosts: "{{ zkprov_host }}"
  become: true
  gather_facts: true
  vars:
    patch_system: "{{ 'Amazon' if ansible_facts['distribution'] == 'Amazon' else ansible_facts['os_family'] }}"
    # The module dnf fails on RHEL 8, whose own Python is too old for Ansible.
    patch_commands:
      RedHat: dnf -y --refresh upgrade
      # Without --releasever, Amazon Linux 2023 sees only the packages of the installed release. Amazon Linux 2 has yum.
      Amazon: if command -v dnf; then dnf -y --refresh --releasever=latest upgrade; else yum -y update; fi
      Suse: zypper --non-interactive refresh && zypper --non-interactive update
  tasks:
    - name: Refuse a system that would stay unpatched
      ansible.builtin.fail:
        msg: "this hook cannot patch {{ patch_system }}; add its command to patch_commands"
      when: patch_system != 'Debian' and patch_system not in patch_commands
    - name: Upgrade all packages (Debian)
      ansible.builtin.apt: {update_cache: true, upgrade: dist}
      when: patch_system == 'Debian'
    - name: Upgrade all packages
      ansible.builtin.shell: "{{ patch_commands[patch_system] }}"
      when: patch_system in patch_commands
