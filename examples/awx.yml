# AWX: restart the ensembles that the survey's variable `zk_limit` names. The execution environment needs zkprov.
# Use the project's inventory, not that of AWX: a plan is bound to it. Put an approval node before this template.
- hosts: localhost
  connection: local
  gather_facts: false
  vars:
    ensembles: "{{ playbook_dir }}/inventory"
  tasks:
    - name: all plans, for the log
      ansible.builtin.command:
        argv: [zkprov, restart, --config, -i, "{{ ensembles }}", --limit, "{{ zk_limit }}", --dry-run]
      changed_when: false
    - name: one after another, the canary first
      ansible.builtin.command:
        argv: [zkprov, restart, --config, -i, "{{ ensembles }}", --limit, "{{ zk_limit }}", --yes, --output, json]
      register: fleet
      changed_when: "'\"outcome\": \"done\"' in fleet.stdout"
