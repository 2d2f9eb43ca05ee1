---
# An unfinished promotion or fail-back needs the operator, so the wait would not end it.
- name: Wait until the standby has a whole copy, and no problem
  ansible.builtin.command:
    argv: ["{{ tenon_program }}", standby, status, --json]
  environment: "{{ tenon_environment }}"
  register: tenon_pair
  vars:
    tenon_states: "{{ ((tenon_pair.stdout or '{}') | from_json).clusters | default([]) }}"
  until: tenon_pair.rc == 0 and tenon_states | selectattr('shows') | list | length > 0
    or tenon_states | rejectattr('role', 'in', ['primary', 'standby']) | list | length > 0
  retries: "{{ tenon_retries }}"
  delay: 2
  changed_when: false
  # The next task fails with a text for people.
  failed_when: false
  delegate_to: localhost
  become: false
  run_once: true

- name: Ask for the state of the pair
  ansible.builtin.command:
    argv: ["{{ tenon_program }}", standby, status]
  environment: "{{ tenon_environment }}"
  register: tenon_pair_text
  changed_when: false
  delegate_to: localhost
  become: false
  run_once: true

- name: Show the state of the pair
  ansible.builtin.debug:
    msg: "{{ tenon_pair_text.stdout_lines }}"
  run_once: true
