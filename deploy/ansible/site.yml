---
# Makes the hosts and the cluster match the folder of `tenon deploy render`:
#
#     ansible-playbook -i tenon-deploy/inventory.json site.yml -e tenon_package=tenon.deb
#
# roles/tenon/defaults/main.yml lists the variables. After an interruption, repeat the command.
- name: Deploy Tenon
  hosts: tenon
  become: true
  gather_facts: false
  # A host that fails, or does not answer, stops all hosts. --limit leaves a host out.
  any_errors_fatal: true
  vars:
    # Without pipelining, the secrets of a task would pass through a temporary file.
    ansible_pipelining: true
  roles:
    - tenon

# Without a standby, the next plays have no hosts.
- name: Deploy the standby
  hosts: "{{ 'tenon_standby' if 'tenon_standby' in groups | default({}) else '!all' }}"
  become: true
  gather_facts: false
  any_errors_fatal: true
  vars:
    ansible_pipelining: true
  roles:
    - tenon

- name: Pair the clusters, and start their services
  hosts: "{{ 'tenon:tenon_standby' if 'tenon_standby' in groups | default({}) else '!all' }}"
  become: true
  gather_facts: false
  any_errors_fatal: true
  vars:
    ansible_pipelining: true
  tasks:
    - name: Finish both clusters
      ansible.builtin.import_role:
        name: tenon
        tasks_from: finish
