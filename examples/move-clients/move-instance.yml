# Moves one instance, and waits until it is ready. One that has moved already is left alone.
- delegate_to: "{{ instance }}"
  become: true
  vars:
    # the beginning of the line, and the servers up to the chroot
    pattern: >-
      (?m)^([ \t]*(?:export )?{{ key | regex_escape }}[ \t]*=[ \t]*["']?)([^/"'#\s]+(?:(?<=,)[ \t]+[^/"'#\s]+)*)
    servers: "{{ present.content | b64decode | regex_findall(pattern) | map('last') | list }}"
    # if the hook is interrupted after the edit, this file makes the next one restart the instance
    mark: "{{ file }}.needs-restart"
  block:
    - name: Read {{ file }} on {{ instance }}
      ansible.builtin.slurp: {src: "{{ file }}"}
      register: present
      no_log: true

    - name: Find the connect string of {{ instance }}
      ansible.builtin.assert:
        that: servers | length == 1 and not servers[0].endswith(continuation)
        fail_msg: "{{ file }} must set {{ key }} once, in one line"
      vars:
        continuation: '\'

    - name: Note that {{ instance }} must restart
      ansible.builtin.file: {path: "{{ mark }}", state: touch, mode: "0644"}
      when: servers != [zkprov_connect_string]

    - name: Write the connect string of {{ instance }}
      ansible.builtin.replace:
        path: "{{ file }}"
        regexp: "{{ pattern }}"
        replace: \g<1>{{ zkprov_connect_string }}

    - name: Find out whether {{ instance }} must restart
      ansible.builtin.stat: {path: "{{ mark }}"}
      register: marked

    - when: marked.stat.exists
      block:
        - name: Restart {{ unit }} on {{ instance }}
          ansible.builtin.systemd_service: {name: "{{ unit }}", state: restarted}

        - name: Wait for {{ unit }} on {{ instance }}
          ansible.builtin.shell: "{{ ready }}"
          register: answer
          until: answer.rc == 0
          retries: 60
          delay: 5

        - name: Note that {{ instance }} has moved
          ansible.builtin.file: {path: "{{ mark }}", state: absent}
