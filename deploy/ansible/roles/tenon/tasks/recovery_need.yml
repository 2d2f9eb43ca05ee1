---
# Refuses to stop a cluster that needs no recovery.

- name: Ask the cluster whether it needs a recovery
  ansible.builtin.command:
    argv: ["{{ tenon_program }}", status, --json]
  environment: "{{ tenon_environment }}"
  register: tenon_status
  changed_when: false
  # The survivors may be stopped already.
  failed_when: false
  delegate_to: localhost
  become: false
  run_once: true

- name: Read the status
  ansible.builtin.set_fact:
    tenon_lost_members: "{{ tenon_state.nodes | default([]) | selectattr('name', 'in', tenon_lost_nodes) | list }}"
    tenon_is_stopped: >-
      {{ tenon_status.rc != 0 or tenon_state.findings | selectattr('severity', 'eq', 'stopped')
         | selectattr('kind', 'in', ['noMajority', 'copiesUnusable', 'disksStalled', 'noTime']) | list | length > 0 }}
  vars:
    tenon_state: "{{ (tenon_status.stdout or '{}') | from_json }}"
  run_once: true

- name: Refuse a recovery that would only lose writes
  ansible.builtin.fail:
    msg: >-
      {{ tenon_answering | join(', ') ~ ' is listed as lost, but answers.' if tenon_answering
         else 'All tablets have a majority, so no recovery is needed.' }}
      Nothing was changed. Follow `tenon status`.
  vars:
    tenon_answering: "{{ tenon_lost_members | selectattr('reachable') | map(attribute='name') | list }}"
  when: tenon_answering | length > 0 or tenon_lost_members | length > 0 and not tenon_is_stopped
  run_once: true

- name: Ask the survivors if the cluster has not answered
  ansible.builtin.include_tasks: host.yml
  vars:
    tenon_step: survey
  when: tenon_status.rc != 0

- name: Refuse to stop survivors that reach a majority
  ansible.builtin.fail:
    msg: >-
      {{ tenon_host.ready | join(', ') }} is ready, but `tenon status` fails on your machine:
      {{ tenon_status.stderr | default(tenon_status.msg) }} Nothing was changed.
  when: tenon_status.rc != 0 and tenon_host.ready | length > 0
