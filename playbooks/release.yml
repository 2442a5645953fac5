# Installs a release next to the one that runs. The link `current` and the server stay as they are. A second run changes nothing.
#   ansible-playbook -i INVENTORY -l HOST -e zkprov_release=3.9.7 release.yml
# The archive is the one in zkprov_releases, otherwise zkprov_archive. A host with the fence of a zkprov run is refused.
# Variables: roles/zkprov/defaults/main.yml.
- name: Release
  hosts: all
  serial: 1
  gather_facts: false
  become: true
  any_errors_fatal: true
  roles: [zkprov]
  tasks:
    - name: Unpack the release
      zkprov_release:
        install_dir: "{{ zkprov_install_dir }}"
        release: "{{ zkprov_release }}"
        archive: "{{ zkprov_source.archive }}"
        sha512: "{{ zkprov_source.sha512 | default('') }}"
        keyring: "{{ zkprov_archive_keyring }}"
        config_dir: "{{ zkprov_config_dir }}"
        unit: "{{ zkprov_unit }}"
        control: "{{ zkprov_control }}"
        run: "{{ zkprov_run }}"
        attempt: "{{ zkprov_attempt }}"
        current: false
