---
# Each step derives its work from the hosts and the cluster, and never from an earlier run's
# handlers. So the play may be killed at any point.

- name: Check the options
  ansible.builtin.assert:
    that: not (tenon_is_founding and groups[tenon_group] | difference(ansible_play_hosts))
    fail_msg: "A new cluster needs all its hosts: leave --limit out."
    quiet: true
  run_once: true

# A cluster with keyspaces, keys and persons of its own would refuse the restore.
- name: Refuse to pass an unfinished restore
  ansible.builtin.assert:
    that: tenon_for_restore | bool or tenon_restore_marks.wanted is not exists or tenon_restore_marks.done is exists
    fail_msg: >-
      A restore is unfinished: repeat the playbook with its -e tenon_restore. To give it up, delete
      {{ tenon_restore_marks.wanted }}.
    quiet: true
  run_once: true

- name: Prepare the hosts
  ansible.builtin.import_tasks: helper.yml

- name: Read the version of the package
  ansible.builtin.command:
    argv: [dpkg-deb, --field, "{{ tenon_package | expanduser | realpath }}", Version]
  register: tenon_version
  when: tenon_package | length > 0
  changed_when: false
  delegate_to: localhost
  become: false
  run_once: true

- name: Check the hosts
  ansible.builtin.import_tasks: host.yml
  vars:
    tenon_step: check

- name: Check that the cluster has data
  ansible.builtin.assert:
    that: tenon_is_founding or tenon_reports | rejectattr('vacant') | list | length > 0
      or groups[tenon_group] | difference(ansible_play_hosts) | length > 0
    fail_msg: >-
      No node has data, and {{ tenon_folder }} belongs to a cluster that has run. Mount the disks.
      To restore a backup, render the file into a new folder, and give -e tenon_restore=BACKUP.
    quiet: true
  run_once: true

- name: Show the warnings of the hosts
  ansible.builtin.debug:
    msg: "{{ tenon_host.warnings }}"
  when: tenon_host.warnings | length > 0

- name: Show the plan of the rollback
  ansible.builtin.debug:
    msg: "{{ tenon_host.rollback }}"
  when: tenon_host.rollback | length > 0

- name: Stop unless the rollback is confirmed
  ansible.builtin.fail:
    msg: >-
      The package is older than the release of a host. To go back before `tenon upgrade finish`,
      give -e tenon_downgrade=true
  when: not tenon_downgrade | bool and tenon_answers | selectattr('rollback') | list | length > 0
  run_once: true

- name: Install the package, which restarts nothing
  when: tenon_host.needs_package
  block:
    - name: Copy the package
      ansible.builtin.copy:
        src: "{{ tenon_package | expanduser | realpath }}"
        dest: "{{ tenon_upload }}"
        mode: "0644"

    - name: Install the package
      ansible.builtin.command:
        argv: [python3, "{{ tenon_helper }}", install, "{{ tenon_upload }}"]
      changed_when: true

- name: Write the settings, and start the nodes
  ansible.builtin.import_tasks: host.yml
  vars:
    tenon_step: nodes

- name: Finish the restart that an earlier run has begun
  ansible.builtin.include_tasks: restart.yml
  loop: "{{ tenon_reports | rejectattr('vacant') | list }}"
  loop_control:
    loop_var: tenon_node
    label: "{{ tenon_node.name }}"
  when: (tenon_marks ~ '/' ~ tenon_node.name) is exists
  register: tenon_resumed
  run_once: true

- name: Change the members
  ansible.builtin.import_tasks: members.yml

- name: Restart the nodes whose settings or program have changed
  ansible.builtin.include_tasks: restart.yml
  loop: "{{ tenon_reports | selectattr('stale') | sort(attribute='ailing', reverse=true) }}"
  loop_control:
    loop_var: tenon_node
    label: "{{ tenon_node.name }}"
  when: tenon_node.name not in tenon_resumed.results | default([]) | reject('skipped')
    | map(attribute='tenon_node.name')
  run_once: true

- name: Finish the upgrade
  ansible.builtin.command:
    argv: ["{{ tenon_program }}", upgrade, finish, "--wait={{ tenon_wait }}s"]
  environment: "{{ tenon_environment }}"
  register: tenon_finish
  when: tenon_finish_upgrade | bool
  changed_when: "'no node knows a newer one' not in tenon_finish.stdout"
  delegate_to: localhost
  become: false
  run_once: true

- name: Restore the backup
  ansible.builtin.include_tasks: restore.yml
  when: tenon_restore != '' and tenon_group == 'tenon' and tenon_restore_marks.done is not exists

# The services of a pair need both clusters, so site.yml has a later play for them.
- name: Finish a single cluster
  ansible.builtin.include_tasks: finish.yml
  when: not tenon_is_pair
