# Installs the system user, the folders, Java, the release and the unit. A second run changes nothing.
#   ansible-playbook -i INVENTORY -l HOST install.yml
# Variables: roles/zkprov/defaults/main.yml.
# Tested on Debian 12. It is written for the RHEL family too, but was not run there.
- name: Install
  hosts: all
  serial: 1
  gather_facts: false
  become: true
  any_errors_fatal: true
  roles: [zkprov]
  vars:
    # Set by a rebuild, before it stops the server: only Java, the user and the release are installed.
    zkprov_early: false
    zkprov_java_path: "{{ (zkprov_seen_now.java | default(zkprov_seen.java)).path or '/usr/bin/java' }}"
    zkprov_folders_wanted:
      - {path: "{{ zkprov_install_dir }}", owner: root, mode: "0750"}
      - {path: "{{ zkprov_config_dir }}", owner: "{{ zkprov_user }}", mode: "0750"}
      - {path: "{{ zkprov_data_dir }}", owner: "{{ zkprov_user }}", mode: "0750"}
      - {path: "{{ zkprov_data_log_dir }}", owner: "{{ zkprov_user }}", mode: "0750"}
      - {path: "{{ zkprov_log_dir }}", owner: "{{ zkprov_user }}", mode: "0750"}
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
      archive: "{{ zkprov_source.archive }}"
      start_command: "{{ zkprov_start_command }}"
      replaces_unit: "{{ zkprov_early or omit }}"
      folders: "{{ [] if zkprov_start_command or zkprov_early else zkprov_folders_wanted }}"
  tasks:
    - name: Inspect the host
      zkprov_look:
        <<: *look
        require: true
        java_comes: "{{ zkprov_java == 'java' }}"
      register: zkprov_seen

    - name: Install the software and the unit
      when: not zkprov_start_command
      block:
        - name: Install Java from the distribution
          when: not zkprov_seen.java.path
          block:
            - name: Detect the distribution
              ansible.builtin.setup:
                gather_subset: ["!all", "!min", distribution]
            # The modules apt and dnf need the system's own Python, which may be too old for Ansible (RHEL 8 has 3.6).
            - name: Install Java (Debian)
              ansible.builtin.shell: >-
                apt-get -q update;
                apt-get -qy -o DPkg::Lock::Timeout=60 --no-install-recommends install {{ zkprov_java_package | quote }}
              # needrestart would restart other services of the host, such as a broker
              environment: {DEBIAN_FRONTEND: noninteractive, NEEDRESTART_SUSPEND: "1"}
              when: ansible_facts['os_family'] == 'Debian'
            - name: Install Java (RHEL)
              ansible.builtin.shell: '"$(command -v dnf || echo yum)" -y install {{ zkprov_java_package | quote }}'
              when: ansible_facts['os_family'] == 'RedHat'
            - name: Inspect the host again
              zkprov_look:
                <<: *look
                require: "{{ not ansible_check_mode }}"
                java_comes: false
              register: zkprov_seen_now

        - name: Install the user, the folders, the release and the unit
          zkprov_install:
            user: "{{ zkprov_user }}"
            home: "{{ zkprov_data_dir }}"
            folders: "{{ zkprov_folders_wanted | selectattr('path', 'in', zkprov_seen.folders | map(attribute='path')) }}"
            install_dir: "{{ zkprov_install_dir }}"
            release: "{{ zkprov_release if zkprov_needs_release else '' }}"
            archive: "{{ zkprov_source.archive if zkprov_needs_release else '' }}"
            sha512: "{{ zkprov_source.sha512 | default('') }}"
            keyring: "{{ zkprov_archive_keyring if zkprov_needs_release else '' }}"
            config_dir: "{{ zkprov_config_dir }}"
            current: "{{ not zkprov_early }}"
            free_mb: "{{ 0 if zkprov_seen.release_there else zkprov_seen.free_mb[zkprov_install_dir] }}"
            unit: "{{ zkprov_unit }}"
            unit_text: "{{ lookup('ansible.builtin.template', 'zookeeper.service.j2') if zkprov_needs_unit else '' }}"
          vars:
            zkprov_needs_release: >-
              {{ zkprov_release | length > 0 and not zkprov_classpath and not zkprov_seen.foreign_unit
              and (not zkprov_seen.release_there or zkprov_seen.current != zkprov_release) }}
            zkprov_needs_unit: >-
              {{ not zkprov_seen.foreign_unit and not zkprov_early
              and zkprov_seen.unit_sha1 != lookup('ansible.builtin.template', 'zookeeper.service.j2') | hash('sha1') }}
          when: not zkprov_seen.user or zkprov_seen.folders | length > 0 or zkprov_needs_release or zkprov_needs_unit
