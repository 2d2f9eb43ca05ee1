---
# The steps after the restarts, for one cluster or for both of a pair.

- name: Apply the rest of the file
  ansible.builtin.import_tasks: apply.yml
  vars:
    tenon_successors: []
    tenon_may_fail: false

# Clients of two unpaired clusters could write to both.
- name: Stop if the clusters are no pair
  ansible.builtin.fail:
    msg: The clusters are not paired yet. Repeat the command for both, without --limit.
  when: not tenon_plan.paired | default(true) and not tenon_for_restore | bool
  run_once: true

- name: Stop the services of the removed hosts
  ansible.builtin.include_tasks: removed.yml
  vars:
    tenon_group: "{{ tenon_each }}"
  loop: "{{ tenon_groups }}"
  loop_control:
    loop_var: tenon_each
  when: tenon_removals | length > 0 and not tenon_for_restore | bool
  run_once: true

- name: Start and stop the other services
  ansible.builtin.include_tasks: services.yml
  when: not tenon_for_restore | bool

- name: Prove that the cluster serves
  ansible.builtin.include_tasks: proof.yml
  vars:
    tenon_group: "{{ tenon_each }}"
  loop: "{{ tenon_groups }}"
  loop_control:
    loop_var: tenon_each
  run_once: true

- name: Prove that the standby follows
  ansible.builtin.include_tasks: pair.yml
  when: tenon_groups | length == 2 and not tenon_for_restore | bool
  run_once: true

- name: Fail while no cluster takes writes
  ansible.builtin.fail:
    msg: A promotion is unfinished, and no client can write. See `tenon standby status`.
  when: (tenon_status.stdout | from_json).findings | selectattr('kind', 'eq', 'promotionUnfinished') | list | length > 0
  run_once: true

- name: Fail while the --ack of a keyspace is lifted
  ansible.builtin.fail:
    msg: "{{ tenon_apply.stderr_lines | last }}"
  when: tenon_plan.lifted | default([]) | length > 0
  run_once: true
