---
# Continues from the survivors after the loss of a majority. It shows the plan, and then asks:
#
#     ansible-playbook -i tenon-deploy/inventory.json recover.yml -e tenon_lost=h1,h2,h3
#
# For the standby's hosts, add -e tenon_cluster=tenon_standby. After an interruption, repeat the command.
- name: Recover from the survivors
  hosts: >-
    {{ [tenon_cluster | default('tenon')]
       + [tenon_lost | default('')] | flatten | join(',') | split(',') | select
         | map('regex_replace', '^', '!') | list }}
  become: true
  gather_facts: false
  any_errors_fatal: true
  vars:
    ansible_pipelining: true
    tenon_script: rescue.py
  tasks:
    - name: Recover
      ansible.builtin.import_role:
        name: tenon
        tasks_from: recover
