---
# A forced recovery. Its folder has the reports, the plan, and a mark for each finished phase.

- name: Prepare the hosts
  ansible.builtin.import_tasks: helper.yml

- name: Check the options
  ansible.builtin.assert:
    that: tenon_lost_nodes | length > 0 and ansible_limit is not defined
    fail_msg: Name all hosts or nodes that are lost for good in -e tenon_lost=NAME,… and leave --limit out.
    quiet: true
  run_once: true

- name: Check the need
  ansible.builtin.include_tasks: recovery_need.yml
  when: (tenon_recovery ~ '/applied') is not exists

- name: Check the plan of an interrupted run again
  when: (tenon_recovery ~ '/confirmed') is exists and (tenon_recovery ~ '/applied') is not exists
  block:
    - name: Rehearse the plan on each survivor
      ansible.builtin.include_tasks: host.yml
      vars:
        tenon_step: rehearse

    - name: Refuse an outdated plan
      ansible.builtin.fail:
        msg: >-
          {{ tenon_problems + ['If no survivor has applied the plan, delete ' ~ tenon_recovery
                               ~ ', and repeat the playbook.'] }}
      when: tenon_problems | length > 0
      run_once: true

- name: Make and confirm the plan
  ansible.builtin.include_tasks: recovery_plan.yml
  when: (tenon_recovery ~ '/confirmed') is not exists

- name: Apply the plan
  when: (tenon_recovery ~ '/confirmed') is exists and (tenon_recovery ~ '/applied') is not exists
  block:
    - name: Apply the plan on each survivor
      ansible.builtin.include_tasks: host.yml
      vars:
        tenon_step: recover

    - name: Mark the plan as applied
      ansible.builtin.copy:
        content: ""
        dest: "{{ tenon_recovery }}/applied"
        mode: "0600"
      delegate_to: localhost
      become: false
      run_once: true

- name: Start the survivors
  ansible.builtin.include_tasks: host.yml
  vars:
    tenon_step: resume

- name: Finish on your machine
  delegate_to: localhost
  become: false
  run_once: true
  environment: "{{ tenon_environment }}"
  block:
    # A tablet that the plan has given up stays stopped until `tenon tablet abandon`.
    - name: Wait until the survivors serve
      ansible.builtin.command:
        argv: ["{{ tenon_program }}", status, --json]
      register: tenon_status
      until: tenon_status.rc == 0
        and (tenon_status.stdout | from_json).nodes | selectattr('name', 'in', tenon_lost_nodes) | list | length == 0
        and ((tenon_status.stdout | from_json).verdict != 'stopped' or '--abandon' in tenon_recover_options)
      retries: "{{ tenon_retries }}"
      delay: 2
      changed_when: false

    - name: Keep the plan as a record
      ansible.builtin.command:
        argv: [mv, "{{ tenon_recovery }}", "{{ tenon_folder }}/recovered-{{ '%Y%m%dT%H%M%S' | strftime }}"]
        removes: "{{ tenon_recovery }}/applied"

    - name: Show the result
      ansible.builtin.debug:
        msg: >-
          {{ ['verdict: ' ~ (tenon_status.stdout | from_json).verdict]
             + (tenon_status.stdout | from_json).findings | map(attribute='text') | list
             + ['next: replace the lost hosts in the file, render it, and run site.yml'] }}
