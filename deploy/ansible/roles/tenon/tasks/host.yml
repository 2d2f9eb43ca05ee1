---
# Runs tenon_step of files/host.py or files/rescue.py on each host, and keeps its answer in tenon_host.

- name: Run the step {{ tenon_step }}
  ansible.builtin.command:
    argv: [python3, "{{ tenon_helper }}", "{{ tenon_step }}"]
    stdin: "{{ lookup('ansible.builtin.template', 'plan.j2') }}"
  register: tenon_run
  changed_when: tenon_run.rc == 0 and (tenon_run.stdout | from_json).changed
  failed_when: false
  no_log: true

# The task above hides its errors together with the secrets. The program prints no secret.
- name: Stop after a refusal
  ansible.builtin.fail:
    msg: "{{ tenon_run.stderr_lines | default([], true) or tenon_run.msg }}"
  when: tenon_run.rc | default(1) != 0

- name: Keep the answer
  ansible.builtin.set_fact:
    tenon_host: "{{ tenon_run.stdout | from_json }}"
