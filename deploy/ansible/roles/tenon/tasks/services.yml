---
# The agents, the followers, the gateways and Prometheus. They need the roles and keyspaces of the file.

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

# Each agent has begun its backup by now.
- name: Check that the followers can read the folders of the backups
  ansible.builtin.include_tasks: host.yml
  vars:
    tenon_step: partner
  when: tenon_groups | length == 2
