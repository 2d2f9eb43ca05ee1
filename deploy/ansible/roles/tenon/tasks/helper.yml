---
- name: Refuse the check mode
  ansible.builtin.assert:
    that: not ansible_check_mode
    fail_msg: >-
      The role has no --check. Use --dry-run of `tenon deploy render` and `tenon deploy apply`.
      The procedures for disasters show their plans, and then ask.
    quiet: true
  run_once: true

- name: Copy the program for the steps on a host
  ansible.builtin.copy:
    src: "{{ item }}"
    dest: /usr/local/lib/tenon/
    mode: "0644"
  loop: "{{ ['host.py', tenon_script] | unique }}"
