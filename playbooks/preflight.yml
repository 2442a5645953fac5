# Checks whether a server can be installed and started on a host, and changes nothing. One error names all that is missing.
#   ansible-playbook -i INVENTORY -l HOST preflight.yml
# Variables: roles/zkprov/defaults/main.yml.
# Tested on Debian 12. It is written for the RHEL family too, but was not run there.
- name: Preflight
  hosts: all
  serial: 1
  gather_facts: false
  become: true
  any_errors_fatal: true
  roles: [zkprov]
  vars:
    zkprov_looked_for: &look
      config_dir: "{{ zkprov_config_dir }}"
      zoo_cfg: "{{ zkprov_config_file }}"
      data_dir: "{{ zkprov_data_dir }}"
      data_log_dir: "{{ zkprov_data_log_dir }}"
      log_dir: "{{ zkprov_log_dir }}"
      install_dir: "{{ zkprov_install_dir }}"
      control: "{{ zkprov_control }}"
      java: "{{ zkprov_java }}"
      least_java: "{{ zkprov_least_java }}"
      unit: "{{ zkprov_unit }}"
      container: "{{ zkprov_container }}"
      user: "{{ zkprov_user }}"
      release: "{{ zkprov_release }}"
      heap: "{{ zkprov_heap }}"
      classpath: "{{ zkprov_classpath }}"
      archive: "{{ zkprov_archive }}"
      start_command: "{{ zkprov_start_command }}"
  tasks:
    - name: Inspect the host
      zkprov_look:
        <<: *look
        require: true
        java_comes: "{{ zkprov_java == 'java' }}"
