# Stops the server, by force after zkprov_stop_timeout seconds. A reboot starts it again.
#   ansible-playbook -i INVENTORY -l HOST stop.yml
# Run `zkprov ok-to-stop` first. This playbook does not check the quorum.
# Variables: roles/zkprov/defaults/main.yml.
- name: Stop
  # -l is required, so that this never acts on a whole inventory by mistake
  hosts: "{{ ansible_limit | mandatory('name the host with -l') }}"
  serial: 1
  gather_facts: false
  become: true
  any_errors_fatal: true
  roles: [zkprov]
  tasks:
    - name: Stop the server
      zkprov_service:
        state: stopped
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
        ports:
          zkprov_client_port: "{{ zkprov_client_port }}"
          zkprov_quorum_port: "{{ zkprov_quorum_port }}"
          zkprov_election_port: "{{ zkprov_election_port }}"
        timeout: "{{ zkprov_stop_timeout }}"
