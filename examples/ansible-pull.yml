# ansible-pull: one machine at each site checks the ensembles of its site. `site` is a group of groups. For cron:
# */10 * * * * zookeeper ansible-pull -U https://git.example/zookeeper.git -d /var/lib/zookeeper-ops -e site=site_a site.yml
- hosts: localhost
  connection: local
  gather_facts: false
  tasks:
    - name: look at this site's ensembles
      ansible.builtin.command:
        argv: [zkprov, check, -i, "{{ playbook_dir }}/inventory", --limit, "{{ site }}", --output, json]
      register: fleet
      changed_when: false
      # Exit 4 can wait for the next check in ten minutes. Exit 3 needs an operator at once.
      # So does a lost quorum, which exits with 4 and has the severity `critical`.
      failed_when: fleet.rc not in [0, 4] or 'critical' in (fleet.stdout | from_json).ensembles | map(attribute='severity')
