# Saves the configuration, the epochs and the data in one folder next to the data, which only root can read. The server is not affected.
# Only the newest zkprov_backup_keep backups are kept, and the newest one with data.
# An existing backup of the same name stays as it is.
#   ansible-playbook -i INVENTORY -l HOST backup.yml
# For an ensemble, use `zkprov backup create`: it saves the data of one server that is in sync.
# `zkprov backup list` shows the backup, and `zkprov backup verify` loads it.
# Variables: roles/zkprov/defaults/main.yml.
- name: Backup
  hosts: all
  serial: 1
  gather_facts: false
  become: true
  any_errors_fatal: true
  roles: [zkprov]
  tasks:
    - name: Copy the files to the backup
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
        has_config: "{{ zkprov_backup_config }}"
        mounted_folders: "{{ zkprov_mounted_folders }}"
        about:
          host: "{{ inventory_hostname }}"
          by: ansible-playbook
