---
# Unlike the loop of a task, the loop of an include ends at its first failure.

- name: Restart the gateway, and wait for /readyz on {{ tenon_gateway_host }}
  ansible.builtin.command:
    argv: [python3, "{{ tenon_helper }}", restart, tenon-gateway]
  changed_when: true
  delegate_to: "{{ tenon_gateway_host }}"
  run_once: true
