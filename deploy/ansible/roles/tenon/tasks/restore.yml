---
# Fills a new cluster from tenon_restore. Marks in the folder let a later run continue.

- name: Mark the restore as wanted
  ansible.builtin.copy:
    content: ""
    dest: "{{ tenon_restore_marks.wanted }}"
    mode: "0600"
  delegate_to: localhost
  become: false
  run_once: true

- name: Enable encryption, which the restore needs
  ansible.builtin.import_tasks: apply.yml
  vars:
    tenon_successors: []
    tenon_may_fail: false

- name: Restore from your machine
  delegate_to: localhost
  become: false
  run_once: true
  # Only admin has rights until the backup's access rules apply.
  environment: "{{ tenon_environment | combine({'TENON_CERTS': tenon_dir ~ '/ca/admin'}) }}"
  block:
    - name: Keep the command
      ansible.builtin.set_fact:
        tenon_was_begun: "{{ tenon_restore_marks.begun is exists }}"
        tenon_restore_command: >-
          {{ [tenon_program, 'restore', '--from=' ~ (tenon_restore if tenon_restore.startswith('s3://')
                                                    else tenon_restore | expanduser | realpath)]
             + ['--keys=' ~ tenon_restore_keys | expanduser | realpath] * (tenon_restore_keys != '')
             + tenon_restore_options | split }}

    - name: Check the backup
      ansible.builtin.command:
        argv: "{{ tenon_restore_command + ['--dry-run'] }}"
      register: tenon_rehearsal
      changed_when: false
      when: not tenon_was_begun

    - name: Confirm the restore
      ansible.builtin.include_tasks: confirm.yml
      vars:
        tenon_word: restore
        tenon_steps: "{{ tenon_rehearsal.stdout_lines + tenon_rehearsal.stderr_lines }}"
      when: not tenon_was_begun

    - name: Stop without the confirmation
      ansible.builtin.fail:
        msg: "{{ tenon_unconfirmed }}"
      when: not tenon_was_begun and not tenon_is_confirmed

    # The restore can take the rights of admin, so its mark must follow at once.
    - name: Run tenon restore
      ansible.builtin.shell: >-
        umask 077 && touch {{ tenon_restore_marks.begun | quote }}
        && {{ (tenon_restore_command + ['--resume'] * tenon_was_begun) | map('quote') | join(' ') }}
        && mv {{ tenon_restore_marks.begun | quote }} {{ tenon_restore_marks.done | quote }}
      register: tenon_restored
      changed_when: true

    - name: Show the result of the restore
      ansible.builtin.debug:
        msg: "{{ tenon_restored.stdout_lines + tenon_restored.stderr_lines }}"
