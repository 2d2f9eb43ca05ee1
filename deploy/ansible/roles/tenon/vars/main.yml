---
# Ansible computes each value again whenever a task uses it.

tenon_helper: /usr/local/lib/tenon/{{ tenon_script }}
tenon_upload: /var/cache/tenon-upload.deb
tenon_retries: "{{ tenon_wait | int // 2 + 1 }}"

# A file with a standby has two groups of hosts. Each group is a cluster with a folder of its own.
tenon_is_pair: "{{ 'tenon_standby' in groups }}"
tenon_sides: {tenon: first, tenon_standby: standby}
tenon_folders: {tenon: "{{ tenon_dir }}", tenon_standby: "{{ tenon_dir }}/standby"}
tenon_group: "{{ 'tenon_standby' if 'tenon_standby' in group_names else 'tenon' }}"
tenon_folder: "{{ tenon_folders[tenon_group] }}"
# The clusters with hosts in this play. --limit can leave one out.
tenon_groups: >-
  {{ ansible_play_hosts | map('extract', hostvars, 'group_names') | flatten
     | intersect(tenon_sides | list) | sort }}

tenon_environment:
  TENON_CERTS: "{{ tenon_certs | expanduser | realpath }}"
  TENON_ENDPOINTS: >-
    {{ lookup('ansible.builtin.file', tenon_folder ~ '/env')
       | regex_search("TENON_ENDPOINTS='([^']*)'", '\1') | first }}
# The cluster gets its ID at the first `tenon deploy apply`.
tenon_is_founding: "{{ (tenon_folder ~ '/cluster-id') is not exists }}"
tenon_removals: "{{ [tenon_remove] | flatten | join(',') | split(',') | select | list }}"
tenon_replacements: "{{ [tenon_replace] | flatten | join(',') | split(',') | select | list }}"

tenon_nodes_by_host: "{{ groups[tenon_group] | map('extract', hostvars, 'tenon_nodes') | select | list }}"
# With fewer than three hosts, the keyspaces are always at risk.
tenon_is_small: "{{ tenon_nodes_by_host | length < 3 }}"

# The nodes of this play, as the hosts have last reported them. See `Node.report` in host.py.
tenon_reports: >-
  {{ ansible_play_hosts | map('extract', hostvars, ['tenon_host', 'nodes']) | flatten }}
tenon_answers: "{{ ansible_play_hosts | map('extract', hostvars, 'tenon_host') | list }}"

# The folder has a file for each node that the role has drained, until the node is ready again.
tenon_marks: "{{ tenon_folder }}/drained"

tenon_restore_marks:
  wanted: "{{ tenon_dir }}/to-restore"
  begun: "{{ tenon_dir }}/restoring"
  done: "{{ tenon_dir }}/restored"

# A host's name stands for all its nodes.
tenon_lost_names: "{{ [tenon_lost] | flatten | join(',') | split(',') | select | list }}"
tenon_lost_nodes: >-
  {{ (tenon_lost_names | select('in', groups['all']) | map('extract', hostvars, 'tenon_nodes') | flatten
      | map(attribute='name') | list + tenon_lost_names | reject('in', groups['all']) | list) | unique | sort }}
tenon_recovery: "{{ tenon_folder }}/recovery-{{ tenon_lost_nodes | join('+') | hash('sha256') | truncate(8, true, '') }}"
# The obstacles to a recovery that the hosts have last reported.
tenon_problems: "{{ tenon_answers | map(attribute='problems') | flatten }}"

# The answer of the last `tenon deploy apply`; empty if one of its commands has failed.
tenon_plan: "{{ (tenon_apply.stdout or '{}') | from_json }}"
# A lifted --ack alone is no reason to stop: after the loss of a city, the services must move.
tenon_is_stuck: >-
  {{ tenon_apply.rc != 0 and (tenon_plan.lifted | default([]) | length == 0
     or (tenon_plan.joining + tenon_plan.unlisted) | length > 0) }}
