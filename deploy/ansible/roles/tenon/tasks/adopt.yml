---
# Collects the files of the hosts in the folder `found`, which `tenon deploy render` then adopts.

- name: Prepare the hosts
  ansible.builtin.import_tasks: helper.yml

- name: Create an empty private folder
  ansible.builtin.file:
    path: "{{ tenon_dir }}/{{ item.name }}"
    state: "{{ item.state }}"
    mode: "0700"
  loop:
    - {name: found, state: absent}
    - {name: found.new, state: absent}
    - {name: found.new, state: directory}
  delegate_to: localhost
  become: false
  run_once: true

- name: Fetch the keys and the settings of the nodes
  ansible.builtin.fetch:
    src: /etc/tenon/{{ item }}
    dest: "{{ tenon_dir }}/found.new/{{ inventory_hostname }}/{{ item | replace('/certs/', '/') }}"
    flat: true
    fail_on_missing: false
  loop: >-
    {{ ['cluster-id'] + tenon_nodes | map(attribute='name')
       | product(['node.json', 'master.key', 'certs/ca.pem', 'certs/node.pem']) | map('join', '/') | list }}
  no_log: true

- name: Fetch the key of the followers
  ansible.builtin.fetch:
    src: /etc/tenon-standby/standby.key
    dest: "{{ tenon_dir }}/found.new/{{ inventory_hostname }}/standby.key"
    flat: true
    fail_on_missing: false
  no_log: true

- name: Rebuild the folder on your machine
  delegate_to: localhost
  become: false
  run_once: true
  vars:
    tenon_render: ["{{ tenon_program }}", deploy, render, "{{ tenon_dir }}/topology.json", "--out={{ tenon_dir }}", --json]
  block:
    - name: Hand the complete files over
      ansible.builtin.command:
        argv: [mv, "{{ tenon_dir }}/found.new", "{{ tenon_dir }}/found"]
      changed_when: true

    - name: Plan the adoption
      ansible.builtin.command:
        argv: "{{ tenon_render + ['--dry-run'] }}"
      register: tenon_rehearsal
      changed_when: false

    - name: Confirm the adoption
      ansible.builtin.include_tasks: confirm.yml
      vars:
        tenon_word: adopt
        tenon_steps: >-
          {{ (tenon_rehearsal.stdout | from_json).adoption + ['let all nodes trust the CA of the folder'] }}

    - name: Stop without the confirmation
      ansible.builtin.fail:
        msg: "{{ tenon_unconfirmed }}"
      when: not tenon_is_confirmed

    - name: Mark the adoption as confirmed
      ansible.builtin.copy:
        content: ""
        dest: "{{ tenon_dir }}/found/confirmed"
        mode: "0600"

    - name: Adopt the files
      ansible.builtin.command:
        argv: "{{ tenon_render }}"
      changed_when: true

  always:
    - name: Remove the fetched keys
      ansible.builtin.file:
        path: "{{ tenon_dir }}/found"
        state: absent

- name: Let the nodes trust the new CA
  ansible.builtin.import_tasks: host.yml
  vars:
    tenon_step: trust

# A node reads its files every ten seconds.
- name: Wait until the nodes accept the operator's new certificate
  ansible.builtin.command:
    argv: ["{{ tenon_program }}", status, --json]
  environment: "{{ tenon_environment }}"
  register: tenon_status
  until: tenon_status.rc == 0
    and (tenon_status.stdout | from_json).nodes | rejectattr('reachable')
    | selectattr('name', 'in', tenon_nodes | map(attribute='name') | list) | list | length == 0
  retries: "{{ tenon_retries }}"
  delay: 2
  changed_when: false
  delegate_to: localhost
  become: false

- name: Show the next steps
  ansible.builtin.debug:
    msg: >-
      {{ ['The folder belongs to the running hosts again. Keep a secret copy.']
         + ['The nodes trust the old and the new CA. Give each program a new folder of `tenon cert client`.',
            'Then run site.yml, `tenon cert ca rotate` and `tenon cert ca finish`.']
           * (lookup('ansible.builtin.file', tenon_dir ~ '/ca/ca.pem').count('BEGIN CERTIFICATE') > 1) }}
  run_once: true
