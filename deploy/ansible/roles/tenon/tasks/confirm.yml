---
# Shows the lines of tenon_steps, and asks for tenon_word. tenon_is_confirmed has the answer.

- name: Show the plan
  ansible.builtin.debug:
    msg: "{{ tenon_steps }}"
  run_once: true

# Without a terminal, the answer is empty.
- name: Ask for the confirmation
  ansible.builtin.pause:
    prompt: To carry this plan out, type {{ tenon_word }}
  register: tenon_typed
  when: tenon_confirm == ''
  run_once: true

- name: Keep the answer
  ansible.builtin.set_fact:
    tenon_is_confirmed: "{{ tenon_typed.user_input | default(tenon_confirm) | trim == tenon_word }}"
    tenon_unconfirmed: >-
      The plan is not confirmed. Type {{ tenon_word }} at the question, or give
      -e tenon_confirm={{ tenon_word }}
  run_once: true
