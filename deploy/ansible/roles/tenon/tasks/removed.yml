---
# A host that the file no longer has is often lost, so it may fail.
- name: Stop the services of the hosts that have left {{ tenon_group }}
  ansible.builtin.include_tasks: retire.yml
  vars:
    tenon_history: "{{ lookup('ansible.builtin.file', tenon_folder ~ '/history.json') | from_json }}"
    tenon_address: "{{ tenon_former.endpoint | regex_replace('^\\[|\\]?:[0-9]+$', '') }}"
  loop: >-
    {{ tenon_history | selectattr('name', 'in', tenon_removals)
       | selectattr('host', 'in', tenon_removals) | rejectattr('host', 'in', groups[tenon_group]) | list }}
  loop_control:
    loop_var: tenon_former
    label: "{{ tenon_former.host }}"
  # A successor can have the same address.
  when: tenon_address not in (groups['tenon'] + groups['tenon_standby'] | default([]))
    | map('extract', hostvars, 'ansible_host')
  run_once: true
