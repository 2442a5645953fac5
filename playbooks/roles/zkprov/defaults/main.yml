# All variables of the playbooks, with zkprov's own defaults.
# The inventory, group_vars and -e override them.

# --- where things are
zkprov_address: "{{ ansible_host | default(inventory_hostname) }}"
zkprov_config_dir: /etc/zookeeper
# The path of zoo.cfg if it has another name, such as /etc/kafka/zookeeper.properties.
zkprov_config_file: ""
zkprov_data_dir: /var/lib/zookeeper
zkprov_data_log_dir: "{{ zkprov_data_dir }}"
zkprov_log_dir: /var/log/zookeeper
zkprov_install_dir: /opt/zookeeper
# Only root can read the backups. They are not in the data folder, because that is moved aside when a server is removed.
zkprov_backup_dir: "{{ zkprov_data_dir }}.backups"
# How many backups are kept.
zkprov_backup_keep: 5
# zkprov's own files on the host: the fence (which run may change it), and whether its server was retired.
zkprov_control: "/var/lib/zkprov/{{ inventory_hostname }}"

# --- the software
# An URL that the host can reach, or a path on the machine that runs Ansible. Empty: the release must be there already.
zkprov_archive: ""
zkprov_archive_sha512: ""
# A key ring for gpgv, on this machine. If it is set, <archive>.asc must be a valid signature by one of its keys.
zkprov_archive_keyring: ""
zkprov_release: "{{ (zkprov_archive | regex_search('apache-zookeeper-([0-9.]+[0-9])-bin', '\\1') or ['']) | first }}"
# The archive of each release, for `zkprov upgrade`. It overrides zkprov_archive: `3.9.7: {archive: …, sha512: …}`.
zkprov_releases: {}
zkprov_source: "{{ zkprov_releases[zkprov_release] | default({'archive': zkprov_archive, 'sha512': zkprov_archive_sha512}) }}"
# A name to be found in the host's PATH, or a path.
zkprov_java: java
# The oldest Java that runs the release; zkprov gives it for each release that it knows.
zkprov_least_java: 11
# Amazon Linux belongs to the family RedHat, but has its own Java. RHEL 10 has no Java 17.
# The default of Debian 11, Ubuntu 20.04 and Ubuntu 22.04 is Java 11.
zkprov_java_package: >-
  {{ 'java-17-amazon-corretto-headless' if ansible_facts['distribution'] == 'Amazon'
  else 'openjdk-17-jre-headless' if zkprov_least_java | int > 11
  and [ansible_facts['distribution'], ansible_facts['distribution_major_version']]
  in [['Debian', '11'], ['Ubuntu', '20'], ['Ubuntu', '22']]
  else 'default-jre-headless' if ansible_facts['os_family'] == 'Debian'
  else '' if ansible_facts['os_family'] != 'RedHat'
  else 'java-21-openjdk-headless' if ansible_facts['distribution_major_version'] | int >= 10
  else 'java-17-openjdk-headless' }}
# Jars in another place. If this is set, no release is installed.
zkprov_classpath: ""

# --- the server
zkprov_user: zookeeper
zkprov_unit: zookeeper
# As in -Xmx. Empty: a third of the host's memory, 4 GB at most. An -Xmx in jvm_flags overrides it.
zkprov_heap: ""
zkprov_client_port: 2181
zkprov_quorum_port: 2888
zkprov_election_port: 3888
zkprov_admin_port: 8080
# For a server without a systemd unit: the commands that start it, stop it, and tell whether it runs.
zkprov_start_command: ""
zkprov_stop_command: ""
zkprov_is_active_command: ""
# The name of the server's container, if it has one. Playbooks do not install, configure, start or stop such a server.
zkprov_container: ""

# --- one play
# Seconds that a server has to end by itself.
zkprov_stop_timeout: 30
# The zkprov run to which a play belongs. It is empty for a manual play, which then refuses a host with a fence.
zkprov_run: ""
zkprov_attempt: 0
# configure: a folder on this machine with the files, as `zkprov render` writes them.
zkprov_files: ""
# reboot: the seconds within which the host must answer again, and the boot in which it must still be.
zkprov_reboot_timeout: 600
zkprov_boot: ""
# backup: its name, whether snapshots and logs are saved too, and whether it is marked as complete at the end.
zkprov_backup_name: "{{ now(utc=true, fmt='%Y%m%dT%H%M%SZ') }}-by-hand-{{ '%06x' | format(16777215 | random) }}"
zkprov_backup_data: true
zkprov_backup_seal: true
# backup of a container: whether its zoo.cfg is mounted from the host, and the folders in which no link is followed.
zkprov_backup_config: true
zkprov_mounted_folders: "{{ [zkprov_config_dir, zkprov_data_dir, zkprov_data_log_dir] if zkprov_container else [] }}"
