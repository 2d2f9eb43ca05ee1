---
# The Debian package for the hosts. Without it, they keep their release.
tenon_package: ""
# Whether tenon_package may be older than the release of a host.
tenon_downgrade: false
# Whether to run `tenon upgrade finish`. Afterwards, the old release no longer starts.
tenon_finish_upgrade: false
# Whether to restart all nodes, also those without a change.
tenon_restart: false
# Confirms the removal of hosts or nodes that the file no longer has: NAME,…
tenon_remove: ""
# Confirms that hosts or nodes have lost their disks, and join as new members: NAME,…
tenon_replace: ""

# Fills a new cluster from this backup: a folder on your machine, or s3://BUCKET/PATH.
tenon_restore: ""
# The recovery key of an encrypted backup, and further options of `tenon restore`.
tenon_restore_keys: ""
tenon_restore_options: ""
# Whether `tenon restore` follows. The cluster then gets no keyspaces, roles or services.
tenon_for_restore: "{{ tenon_restore != '' and tenon_restore_marks.done is not exists }}"

# For recover.yml: the hosts or nodes that are lost for good, and further options of `tenon recover plan`.
tenon_lost: ""
tenon_recover_options: ""
# Answers the question after a plan: restore, recover or adopt.
tenon_confirm: ""

# Whether to drain a node before its restart. A tablet with one voter cannot change its leader.
tenon_drain: "{{ tenon_nodes_by_host | flatten | length >= 3 }}"
# The longest wait for one step, in seconds.
tenon_wait: 600
tenon_prometheus_listen: 127.0.0.1:9099

# The absolute path of the folder of `tenon deploy render`.
tenon_dir: "{{ inventory_dir }}"
# The program on your own machine, and its certificates with the role operator.
tenon_program: tenon
tenon_operator: admin
tenon_certs: "{{ tenon_dir }}/ca/{{ tenon_operator }}"
# The file with the steps on a host. The playbooks for disasters name their own.
tenon_script: host.py
