---
# Disables all services on the host of tenon_former, a record of history.json.

- name: Disable the services of {{ tenon_former.host }}
  ansible.builtin.command:
    argv:
      - python3
      - "-"
      - retire
      - "{{ lookup('ansible.builtin.file', tenon_folder ~ '/cluster-id') }}"
    # The host has left the inventory, so it has no copy of this release's program.
    stdin: "{{ lookup('ansible.builtin.file', 'host.py') }}"
  register: tenon_retired
  changed_when: tenon_retired.rc == 0 and (tenon_retired.stdout | from_json).changed
  failed_when: false
  ignore_unreachable: true
  # The caller runs once. A run_once here would also make the failure fatal.
  any_errors_fatal: false
  delegate_to: "{{ tenon_address }}"

- name: Warn about {{ tenon_former.host }}
  ansible.builtin.debug:
    msg: The services of {{ tenon_former.host }} are not disabled. If the host returns, repeat this command.
  when: tenon_retired.rc | default(1) != 0
  run_once: true
