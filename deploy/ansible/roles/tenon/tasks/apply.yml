---
# Runs `tenon deploy apply` for the clusters of the play.
# tenon_successors names the nodes for --replace. With tenon_may_fail, the caller judges a failure.

- name: Run tenon deploy apply
  ansible.builtin.command:
    argv: >-
      {{ [tenon_program, 'deploy', 'apply', tenon_dir, '--json']
         + tenon_removals | map('regex_replace', '^', '--remove=') | list
         + tenon_successors | map('regex_replace', '^', '--replace=') | list
         + (['--only=' ~ tenon_sides[tenon_groups[0]]]
            if tenon_is_pair and tenon_groups | length == 1 else [])
         + ['--for-restore'] * (tenon_for_restore | bool) }}
  register: tenon_apply
  changed_when: "'$ tenon ' in tenon_apply.stderr"
  failed_when: tenon_is_stuck | bool and not tenon_may_fail
  delegate_to: localhost
  become: false
  run_once: true
