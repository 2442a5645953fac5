# Writes the files of a new server, which `zkprov render HOST` has rendered and checked. It renders nothing itself.
#   ansible-playbook -i INVENTORY -l HOST -e zkprov_files=/path/to/files configure.yml
# It refuses a host that has data, a running server, or the fence of a zkprov run.
# Variables: roles/zkprov/defaults/main.yml.
- name: Configure
  # -l is required, so that this never acts on a whole inventory by mistake
  hosts: "{{ ansible_limit | mandatory('name the host with -l') }}"
  serial: 1
  gather_facts: false
  become: true
  any_errors_fatal: true
  roles: [zkprov]
  tasks:
    - name: Write the configuration files
      zkprov_files:
        src: "{{ zkprov_files }}"
        config_dir: "{{ zkprov_config_dir }}"
        zoo_cfg: "{{ zkprov_config_file }}"
        data_dir: "{{ zkprov_data_dir }}"
        data_log_dir: "{{ zkprov_data_log_dir }}"
        log_dir: "{{ zkprov_log_dir }}"
        control: "{{ zkprov_control }}"
        unit: "{{ zkprov_unit }}"
        container: "{{ zkprov_container }}"
        user: "{{ zkprov_user }}"
        run: "{{ zkprov_run }}"
        attempt: "{{ zkprov_attempt }}"
