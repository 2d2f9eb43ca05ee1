---
# Restarts tenon_node while the others serve. If the node has a mark, continues its restart.

- name: Take the node out of service
  delegate_to: localhost
  become: false
  run_once: true
  environment: "{{ tenon_environment }}"
  when: tenon_node.stale
  block:
    # The check also fails for a node that the operator has drained, which therefore gets no mark.
    # An ailing node would never pass. Its drain still waits while a tablet needs it.
    - name: Wait until all nodes are ready for the restart of {{ tenon_node.name }}
      ansible.builtin.command:
        argv: ["{{ tenon_program }}", upgrade, check]
      register: tenon_check
      until: tenon_check.rc == 0
      retries: "{{ tenon_retries }}"
      delay: 2
      when: (tenon_marks ~ '/' ~ tenon_node.name) is not exists and not tenon_node.ailing
      changed_when: false

    - name: Mark {{ tenon_node.name }}
      ansible.builtin.command:
        argv: [install, -D, --mode=600, /dev/null, "{{ tenon_marks }}/{{ tenon_node.name }}"]
      changed_when: true

    - name: Drain {{ tenon_node.name }}
      ansible.builtin.command:
        argv: ["{{ tenon_program }}", node, drain, "{{ tenon_node.name }}", "--wait={{ tenon_wait }}s"]
      when: tenon_drain | bool
      changed_when: true

- name: Restart {{ tenon_node.name }}
  ansible.builtin.command:
    argv: [python3, "{{ tenon_helper }}", restart, "tenon@{{ tenon_node.name }}"]
  when: tenon_node.stale
  changed_when: true
  delegate_to: "{{ tenon_node.host }}"
  run_once: true

- name: Put the node back into service
  delegate_to: localhost
  become: false
  run_once: true
  environment: "{{ tenon_environment }}"
  block:
    # A small cluster answers only when the node is back.
    - name: Undrain {{ tenon_node.name }}
      ansible.builtin.command:
        argv: ["{{ tenon_program }}", node, undrain, "{{ tenon_node.name }}", "--timeout={{ tenon_wait }}s"]
      changed_when: true

    - name: Wait for {{ tenon_node.name }}
      ansible.builtin.command:
        argv: ["{{ tenon_program }}", node, wait, "{{ tenon_node.name }}", "--wait={{ tenon_wait }}s"]
      changed_when: false

    - name: Remove the mark of {{ tenon_node.name }}
      ansible.builtin.file:
        path: "{{ tenon_marks }}/{{ tenon_node.name }}"
        state: absent
