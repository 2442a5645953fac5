# Runs configure.yml and start.yml in one run of Ansible, because each run takes a second or two to begin.
# If you have your own playbooks of these names, they are used.
#   ansible-playbook -i INVENTORY -l HOST -e zkprov_files=/path/to/files configure_and_start.yml
# If you have a hook `after-configure` or `before-start`, zkprov runs the two playbooks separately instead.
- import_playbook: configure.yml
- import_playbook: start.yml
