---
# Rebuilds a lost or outdated folder from the running hosts, with a new CA if the old one is lost.
# It shows the plan, and then asks:
#
#     tenon deploy render cluster.json
#     ansible-playbook -i tenon-deploy/inventory.json adopt.yml
#
# No node restarts, and all clients keep working. After an interruption, repeat the playbook.
- name: Adopt the running hosts
  hosts: all
  become: true
  gather_facts: false
  any_errors_fatal: true
  vars:
    ansible_pipelining: true
    tenon_script: rescue.py
  tasks:
    - name: Adopt
      ansible.builtin.import_role:
        name: tenon
        tasks_from: adopt
