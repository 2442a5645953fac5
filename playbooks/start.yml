# Enables and starts the server, and does not wait until it serves.
#   ansible-playbook -i INVENTORY -l HOST start.yml
# Variables: roles/zkprov/defaults/main.yml.
- name: Start
  # -l is required, so that this never acts on a whole inventory by mistake
  hosts: "{{ ansible_limit | mandatory('name the host with -l') }}"
  serial: 1
  gather_facts: false
  become: true
  any_errors_fatal: true
  roles: [zkprov]
  tasks:
    - name: Start the server
      zkprov_service:
        state: started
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
        address: "{{ zkprov_address }}"
        ports:
          zkprov_client_port: "{{ zkprov_client_port }}"
          zkprov_quorum_port: "{{ zkprov_quorum_port }}"
          zkprov_election_port: "{{ zkprov_election_port }}"
