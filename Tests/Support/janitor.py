"""Reads names of network namespaces. At the end of its input, removes them with their processes.

The input also ends if the writer is killed, so no signal leaves a namespace or a node behind.
The arguments are folders to remove afterwards.
"""

import contextlib
import os
import shutil
import signal
import sys

from commands import run

for name in sys.stdin.read().split():
    while processes := run("ip", "netns", "pids", name, status=None).stdout.split():
        for process in processes:
            with contextlib.suppress(ProcessLookupError):
                os.kill(int(process), signal.SIGKILL)
    run("ip", "netns", "delete", name, status=None)
for folder in sys.argv[1:]:
    shutil.rmtree(folder)
