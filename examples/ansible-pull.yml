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
      # 4: try later, it is looked at again in ten minutes. 3 is for a person, at once; so is a lost quorum, which is 4 too
      failed_when: fleet.rc not in [0, 4] or 'critical' in (fleet.stdout | from_json).ensembles | map(attribute='severity')
