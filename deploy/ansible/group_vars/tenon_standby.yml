---
ansible_python_interpreter: /usr/bin/python3
