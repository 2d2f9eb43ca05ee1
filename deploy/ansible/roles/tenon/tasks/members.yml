---
# Founds the cluster, and adds, replaces and removes members. This comes before the restarts,
# because a lost member forbids them.

- name: Invite the new nodes
  ansible.builtin.import_tasks: apply.yml
  vars:
    # A node with data is never replaced, so a repeated command replaces no node twice.
    tenon_successors: "{{ tenon_reports | selectattr('replace') | map(attribute='name') | list }}"
    tenon_may_fail: true

- name: Keep the names of the invited nodes
  ansible.builtin.set_fact:
    tenon_joining: "{{ tenon_plan.joining | default([]) }}"
  run_once: true

- name: End the founding, and start the invited nodes
  ansible.builtin.include_tasks: host.yml
  vars:
    tenon_step: nodes
  when: tenon_joining | length > 0 or tenon_host.founding

- name: Let the invited nodes join
  when: tenon_joining | length > 0
  block:
    - name: Wait until the invited nodes answer
      ansible.builtin.command:
        argv: ["{{ tenon_program }}", status, --json]
      environment: "{{ tenon_environment }}"
      register: tenon_status
      until: tenon_status.rc == 0 and tenon_joining | intersect(tenon_reports | map(attribute='name'))
        | difference((tenon_status.stdout | from_json).nodes | selectattr('reachable')
        | map(attribute='name')) | length == 0
      retries: "{{ tenon_retries }}"
      delay: 2
      changed_when: false
      delegate_to: localhost
      become: false
      run_once: true

    # A skipped import would overwrite the answer of the first apply.
    - name: Renew their certificates, and remove the confirmed members
      ansible.builtin.include_tasks: apply.yml
      vars:
        tenon_successors: []
        tenon_may_fail: true

- name: Stop unless each removal is confirmed
  ansible.builtin.fail:
    msg: >-
      The file lacks members. Add them, or confirm their removal with
      -e tenon_remove={{ tenon_plan.unlisted | join(',') }}
  when: tenon_plan.unlisted | default([]) | length > 0
  run_once: true

- name: Stop if a member has lost its data
  ansible.builtin.fail:
    msg: >-
      Members have no usable data. Mount their disks. If the data is lost, give
      -e tenon_replace={{ tenon_vacant | join(',') }}
  vars:
    tenon_vacant: "{{ tenon_reports | selectattr('vacant') | map(attribute='name') | list }}"
  when: tenon_plan | length > 0 and tenon_vacant | length > 0
  run_once: true

# A command can need the new settings or the new release. It gets another attempt after the restarts.
- name: Stop after a failure that no restart can cure
  ansible.builtin.fail:
    msg: "{{ tenon_apply.stderr_lines | default([], true) or tenon_apply.msg }}"
  when:
    - tenon_is_stuck | bool
    - not tenon_finish_upgrade | bool
    - tenon_reports | selectattr('stale') | list | length == 0
  run_once: true
