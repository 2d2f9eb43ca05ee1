"""Runs the command of Tests/Hosts/with."""

import signal
import subprocess
import sys

from hosts import DESK, THREE_CITIES, Hosts

print("starting five hosts in three cities", file=sys.stderr)
with Hosts(THREE_CITIES) as hosts:
    hosts.survive_city("shanghai")
    command = subprocess.Popen(hosts.network.command(DESK, *sys.argv[1:]), env=hosts.environment)
    # A drill needs the hosts for its repair. The terminal sends Ctrl-C to the command itself.
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    signal.signal(signal.SIGTERM, lambda *_: command.terminate())
    code = command.wait()
sys.exit(code if code >= 0 else 128 - code)
