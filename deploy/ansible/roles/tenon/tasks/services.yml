---
# The backup agent, the gateways and Prometheus. They need the roles and keyspaces of the file.

# A host that the file no longer has is often lost, so it may fail.
- name: Stop the services of the removed hosts
  ansible.builtin.include_tasks: retire.yml
  vars:
    tenon_history: "{{ lookup('ansible.builtin.file', tenon_dir ~ '/history.json') | from_json }}"
    tenon_address: "{{ tenon_former.endpoint | regex_replace('^\\[|\\]?:[0-9]+$', '') }}"
  loop: >-
    {{ tenon_history | selectattr('name', 'in', tenon_removals)
       | selectattr('host', 'in', tenon_removals) | rejectattr('host', 'in', groups['tenon']) | list }}
  loop_control:
    loop_var: tenon_former
    label: "{{ tenon_former.host }}"
  # A successor can have the same address.
  when: tenon_address not in groups['tenon'] | map('extract', hostvars, 'ansible_host')
  run_once: true

- name: Write the settings, and start and stop the services
  ansible.builtin.import_tasks: host.yml
  vars:
    tenon_step: services

- name: Restart the gateways whose settings or program have changed
  ansible.builtin.include_tasks: gateway.yml
  loop: "{{ tenon_answers | selectattr('stale_gateway') | map(attribute='host') | list }}"
  loop_control:
    loop_var: tenon_gateway_host
  run_once: true
