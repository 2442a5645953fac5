- name: User
  ansible.builtin.user:
    name: zookeeper
    system: true
    home: "{{ zookeeper_data_dir }}"
    create_home: false
    shell: /usr/sbin/nologin

- name: Folders
  ansible.builtin.file:
    path: "{{ item }}"
    state: directory
    owner: zookeeper
    group: zookeeper
    mode: "0750"
  loop: ["{{ zookeeper_config_dir }}", "{{ zookeeper_data_dir }}"]

- name: Release
  ansible.builtin.unarchive:
    src: "{{ zookeeper_archive }}"
    dest: /opt
    owner: root
    group: root
    creates: "{{ zookeeper_home }}/lib"

- name: Folders that the archive has no entry for
  ansible.builtin.file:
    path: "{{ item }}"
    mode: "0755"
  loop: ["{{ zookeeper_home }}", "{{ zookeeper_home }}/lib"]

- name: Id
  ansible.builtin.template:
    src: myid.j2
    dest: "{{ zookeeper_data_dir }}/myid"
    owner: zookeeper
    group: zookeeper
    mode: "0644"

- name: Unit
  ansible.builtin.template:
    src: zookeeper.service.j2
    dest: /etc/systemd/system/zookeeper.service
    mode: "0644"

- name: Configuration and start
  ansible.builtin.import_tasks: configure.yml
