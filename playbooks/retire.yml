# Disables and stops a removed server, so that no reboot starts it again. Its configuration and data are moved aside, never deleted.
#   ansible-playbook -i INVENTORY -l HOST retire.yml
# Remove the server from the ensemble first. This playbook does not do that.
# Variables: roles/zkprov/defaults/main.yml.
- name: Retire
  # -l is required, so that this never acts on a whole inventory by mistake
  hosts: "{{ ansible_limit | mandatory('name the host with -l') }}"
  serial: 1
  gather_facts: false
  become: true
  any_errors_fatal: true
  roles: [zkprov]
  tasks:
    - name: Stop the server and move its data aside
      zkprov_service:
        state: retired
        unit: "{{ zkprov_unit }}"
        container: "{{ zkprov_container }}"
        user: "{{ zkprov_user }}"
        config_dir: "{{ zkprov_config_dir }}"
        zoo_cfg: "{{ zkprov_config_file }}"
        control: "{{ zkprov_control }}"
        data_folders: ["{{ zkprov_data_dir }}", "{{ zkprov_data_log_dir }}"]
        start_command: "{{ zkprov_start_command }}"
        stop_command: "{{ zkprov_stop_command }}"
        is_active_command: "{{ zkprov_is_active_command }}"
        run: "{{ zkprov_run }}"
        attempt: "{{ zkprov_attempt }}"
        timeout: "{{ zkprov_stop_timeout }}"
        label: "{{ zkprov_label }}"
        folders:
          - "{{ zkprov_config_dir }}"
          - "{{ zkprov_data_dir }}"
          - "{{ zkprov_data_log_dir }}"
          # where an adoption has moved zoo.cfg, if ZooKeeper could not write next to it
          - "{{ zkprov_data_dir }}.config"
          - "/var/lib/zkprov-{{ inventory_hostname }}.config"
