# zookeeper_archive is required: the path of apache-zookeeper-…-bin.tar.gz on the machine that runs Ansible.
zookeeper_home: "/opt/{{ zookeeper_archive | basename | replace('.tar.gz', '') }}"
zookeeper_config_dir: /etc/zookeeper
zookeeper_data_dir: /var/lib/zookeeper
zookeeper_client_port: 2181
zookeeper_heap: 128m
