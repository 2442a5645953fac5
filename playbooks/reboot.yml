# Reboots the host and waits until it answers. Its server starts by itself, unless it was retired.
#   ansible-playbook -i INVENTORY -l HOST reboot.yml
# Run `zkprov ok-to-stop` first. This playbook does not check the quorum; `zkprov restart --reboot` does.
# Variables: roles/zkprov/defaults/main.yml.
- name: Reboot
  # -l is required, so that this never acts on a whole inventory by mistake
  hosts: "{{ ansible_limit | mandatory('name the host with -l') }}"
  serial: 1
  gather_facts: false
  become: true
  any_errors_fatal: true
  roles: [zkprov]
  tasks:
    - name: Reboot the host and wait for it
      ansible.builtin.reboot:
        reboot_timeout: "{{ zkprov_reboot_timeout }}"
      when: not zkprov_run

    # zkprov itself waits for the host, and recognizes the reboot by the new boot id
    - name: Reboot the host
      zkprov_reboot:
        control: "{{ zkprov_control }}"
        run: "{{ zkprov_run }}"
        attempt: "{{ zkprov_attempt }}"
        boot: "{{ zkprov_boot }}"
      when: zkprov_run | length > 0

    # otherwise Ansible would reuse the dead connection, and wait for an answer on it
    - name: Reset the connection
      ansible.builtin.meta: reset_connection
