---
# Leaves the survivors stopped only if their plan is confirmed.

- name: Plan the recovery
  when: tenon_is_stopped
  block:
    - name: Stop and inspect the survivors
      ansible.builtin.include_tasks: host.yml
      vars:
        tenon_step: inspect

    - name: Create the folder of the recovery
      ansible.builtin.file:
        path: "{{ tenon_recovery }}"
        state: directory
        mode: "0700"
      delegate_to: localhost
      become: false
      run_once: true

    - name: Save the reports
      ansible.builtin.copy:
        content: "{{ item.value | b64decode | string }}"
        dest: "{{ tenon_recovery }}/{{ item.key }}.report"
        mode: "0600"
      loop: "{{ tenon_host.reports | dict2items }}"
      loop_control:
        label: "{{ item.key }}"
      delegate_to: localhost
      become: false

    - name: Run tenon recover plan
      ansible.builtin.command:
        argv: >-
          {{ [tenon_program, 'recover', 'plan', '--lost=' ~ tenon_lost_nodes | join(','), '--out=plan.json']
             + tenon_answers | map(attribute='reports') | map('list') | flatten
               | map('regex_replace', '$', '.report') | list
             + tenon_recover_options | split }}
        chdir: "{{ tenon_recovery }}"
      register: tenon_planned
      changed_when: true
      failed_when: false
      when: tenon_problems | length == 0
      delegate_to: localhost
      become: false
      run_once: true

    - name: Confirm the recovery
      ansible.builtin.include_tasks: confirm.yml
      vars:
        tenon_word: recover
        # The last lines say how to apply the plan by hand.
        tenon_steps: >-
          {{ tenon_planned.stdout_lines[:-2] + tenon_planned.stderr_lines
             + ['Under the two-person rule, first put both approvals of plan.json into '
                ~ tenon_recovery ~ ', as NAME.approval.'] }}
      when: tenon_planned.rc | default(1) == 0

    - name: Check the plan and its approvals on each survivor
      ansible.builtin.include_tasks: host.yml
      vars:
        tenon_step: rehearse
      when: tenon_is_confirmed | default(false)

    - name: Keep the reason to give up
      ansible.builtin.set_fact:
        tenon_reason: >-
          {{ tenon_problems or ([tenon_unconfirmed] if tenon_planned.rc == 0
                                else tenon_planned.stdout_lines + tenon_planned.stderr_lines) }}
      when: tenon_problems | length > 0 or not tenon_is_confirmed | default(false)
      run_once: true

    - name: Start the unchanged survivors again
      ansible.builtin.include_tasks: host.yml
      vars:
        tenon_step: resume
      when: tenon_reason is defined

    - name: Stop without a recovery
      ansible.builtin.fail:
        msg: "{{ tenon_reason + ['Nothing was changed, and the survivors run again.'] }}"
      when: tenon_reason is defined
      run_once: true

    - name: Mark the plan as confirmed
      ansible.builtin.copy:
        content: ""
        dest: "{{ tenon_recovery }}/confirmed"
        mode: "0600"
      delegate_to: localhost
      become: false
      run_once: true
