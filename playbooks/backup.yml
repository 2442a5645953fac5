# Saves config, epochs and data beside the data, as one folder of root's; the oldest beyond zkprov_backup_keep go. The server is left alone.
#   ansible-playbook -i INVENTORY -l HOST backup.yml
# `zkprov backup create` does it for an ensemble: the data of one server that is in sync. A name that is there already is left as it is.
# Variables: roles/zkprov/defaults/main.yml. Look at it with `zkprov backup list`, and load it with `zkprov backup verify`.
- name: Backup
  hosts: all
  serial: 1
  gather_facts: false
  become: true
  any_errors_fatal: true
  roles: [zkprov]
  tasks:
    - name: What is saved
      zkprov_backup:
        dir: "{{ zkprov_backup_dir }}"
        name: "{{ zkprov_backup_name }}"
        keep: "{{ zkprov_backup_keep }}"
        data: "{{ zkprov_backup_data }}"
        seal: "{{ zkprov_backup_seal }}"
        config_dir: "{{ zkprov_config_dir }}"
        zoo_cfg: "{{ zkprov_config_file }}"
        data_dir: "{{ zkprov_data_dir }}"
        data_log_dir: "{{ zkprov_data_log_dir }}"
        about:
          host: "{{ inventory_hostname }}"
          by: ansible-playbook
