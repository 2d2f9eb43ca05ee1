---
- name: Ask the cluster
  delegate_to: localhost
  become: false
  run_once: true
  environment: "{{ tenon_environment }}"
  block:
    - name: Wait until each keyspace survives what its policy names
      ansible.builtin.command:
        argv: ["{{ tenon_program }}", topology, check]
      register: tenon_survival
      until: tenon_survival.rc == 0 or tenon_is_small
      retries: "{{ tenon_retries }}"
      delay: 2
      changed_when: false
      failed_when: tenon_survival.rc != 0 and not tenon_is_small

    - name: Wait until all nodes answer, and all keyspaces serve
      ansible.builtin.command:
        argv: ["{{ tenon_program }}", status, --json]
      register: tenon_status
      vars:
        # The findings after a promotion need the operator, so the wait would not end them.
        tenon_promotion: [windowOpen, deposed, promotionUnfinished]
        tenon_grave: >-
          {{ (tenon_status.stdout | from_json).findings | rejectattr('severity', 'in', ['warning']
             + ['atRisk'] * tenon_is_small) | map(attribute='kind') | list }}
      until: tenon_status.rc == 0
        and ((tenon_status.stdout | from_json).verdict in ['serving'] + ['atRisk'] * tenon_is_small
        or tenon_grave | length > 0 and tenon_grave | difference(tenon_promotion) | length == 0)
        and (tenon_status.stdout | from_json).nodes | rejectattr('reachable') | list | length == 0
      retries: "{{ tenon_retries }}"
      delay: 2
      changed_when: false

    - name: Ask for the state of the upgrade
      ansible.builtin.command:
        argv: ["{{ tenon_program }}", upgrade, status]
      register: tenon_upgrade
      changed_when: false

- name: Show the result
  ansible.builtin.debug:
    msg: >-
      {{ tenon_survival.stdout_lines + ['verdict: ' ~ (tenon_status.stdout | from_json).verdict]
         + (tenon_status.stdout | from_json).findings | map(attribute='text') | list
         + tenon_upgrade.stdout_lines[-1:]
         + tenon_plan.notes * (tenon_group == tenon_groups | last) }}
  run_once: true
