"""Machines with a fresh Debian, systemd and SSH, and an operator who deploys Tenon on them.

Each machine is a container on an overlay of .build-deploy/debian, with a network namespace and a
control group of its own. All of them end with the test, also if it is killed.
/mnt/shared stands for a file server.
"""

import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

from commands import Failure, eventually, run
from network import Network

ROOT = Path(__file__).resolve().parents[2]
WORK = ROOT / ".build-deploy"
DESK = "desk"
RENDER = "tenon deploy render cluster.json"
ANSIBLE = "ansible-playbook -i tenon-deploy/inventory.json /usr/share/tenon/ansible"
SMALL = {"segments": 16, "segment-bytes": "9MiB", "memory-bytes": "512MiB", "cores": 1}
# The mounts exist only in the namespace of this script. $@ are the control groups.
# A container may ask for the state of the clock, but lacks the capability to set it.
BOOT = """
    for group; do echo $$ > "$group/cgroup.procs"; done
    mkdir -p /run/systemd && mount -t tmpfs tmpfs /run/systemd
    mount -t overlay -o "lowerdir=$DEBIAN,upperdir=disk,workdir=work" overlay root
    exec systemd-nspawn --quiet --boot --register=no --keep-unit --console=passive \
        --link-journal=no --resolv-conf=off --timezone=off --directory root \
        --bind="$SHARED:/mnt/shared" \
        --system-call-filter="adjtimex clock_adjtime" \
        --network-namespace-path="$NETWORK" systemd.mask=timers.target
"""


def control_groups(name):
    """Returns a new group below this process's own, in each hierarchy that systemd uses."""
    base, groups = Path("/sys/fs/cgroup"), []
    for line in Path("/proc/self/cgroup").read_text().splitlines():
        _, kind, path = line.split(":", 2)
        unified = base / "unified" if (base / "unified").exists() else base
        if mount := {"": unified, "name=systemd": base / "systemd"}.get(kind):
            groups.append(mount / path.lstrip("/") / name)
    return groups


class Machine:
    def __init__(self, network, name, city):
        network.plug(name, city)
        self.network, self.name, self.address = network, name, network.addresses[name][0]
        self.folder = network.folder / name
        self.groups = control_groups(network.prefix + name)
        self.container = self.init = None

    def boot(self):
        for folder in self.folder / "disk/etc", self.folder / "work", self.folder / "root":
            folder.mkdir(parents=True, exist_ok=True)
        (self.folder / "disk/etc/hostname").write_text(f"{self.name}\n")
        (self.folder / "disk/etc/hosts").write_text(f"127.0.0.1 localhost {self.name}\n")
        for group in self.groups:
            group.mkdir()
        namespace = f"/run/netns/{self.network.prefix}{self.name}"
        shared = self.network.folder / "shared"
        shared.mkdir(exist_ok=True)
        variables = {"DEBIAN": str(WORK / "debian"), "NETWORK": namespace, "SHARED": str(shared)}
        with (self.folder / "console.log").open("w") as log:
            self.container = subprocess.Popen(
                ["unshare", "--mount", "sh", "-ec", BOOT, "boot", *self.groups], cwd=self.folder,
                env=os.environ | variables, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
            )

        def find_init():
            assert self.container.poll() is None, (self.folder / "console.log").read_text()
            return run("pgrep", "--parent", self.container.pid, "^systemd$", status=None).stdout

        self.init = int(eventually(find_init, what=f"{self.name} boots", pause=0.1))
        eventually(lambda: self.run("systemctl is-active ssh"), despite=(Failure,), pause=0.2)

    def cut_power(self):
        if self.container:
            with contextlib.suppress(ProcessLookupError):
                os.kill(self.init or self.container.pid, signal.SIGKILL)
            self.container.wait()
        self.container = self.init = None
        for group in self.groups:
            for folder, _, _ in os.walk(group, topdown=False):
                eventually(lambda path=folder: os.rmdir(path) or True, despite=(OSError,))

    def erase(self):
        self.cut_power()
        shutil.rmtree(self.folder)

    def path(self, name):
        """Returns the path at which the test sees a file of the running machine."""
        return Path(f"/proc/{self.init}/root{name}")

    def command(self, script, user="root"):
        home = "/root" if user == "root" else f"/home/{user}"
        return [
            "nsenter", "--target", str(self.init), "--all",
            "setpriv", f"--reuid={user}", f"--regid={user}", "--init-groups",
            "env", "-i", f"--chdir={home}", f"HOME={home}", "LANG=C.UTF-8",
            "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "bash", "-ec", script,
        ]

    def run(self, script, user="root", **options):
        done = run(*self.command(script, user), stdin=subprocess.DEVNULL, **options)
        return done.stdout.strip()

    def processes(self):
        """Returns the process of each running service of Tenon."""
        units = self.run("systemctl list-units --plain --no-legend --state=running 'tenon*'")
        return {
            unit.removesuffix(".service"): int(self.run(f"systemctl show -P MainPID {unit}"))
            for unit in (line.split()[0] for line in units.splitlines())
        }


class Site:
    """The operator's desk and the hosts. The operator is the user `ops`, who may use sudo."""

    def __init__(self):
        self.network, self.machines, self.file = Network(), {}, {"hosts": [], "settings": SMALL}
        # The output of all playbooks.
        self.output = ""
        # The options of the clients that write data. Without them, they act as the operator.
        self.client = ""
        self.key = self.network.folder / "key"
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", self.key)

    def close(self):
        for machine in self.machines.values():
            machine.cut_power()
        self.network.close()

    def __getitem__(self, name):
        return self.machines[name]

    def hosts(self):
        standby = self.file.get("standby", {"hosts": []})
        return [self[host["name"]] for host in self.file["hosts"] + standby["hosts"]]

    def add(self, name, place, section=None, **fields):
        """Boots a machine at CITY/DC, and adds it to the topology, or to its `section`."""
        city, dc = place.split("/")
        self.machines[name] = Machine(self.network, name, city)
        self.provide(name)
        host = {"name": name, "address": self[name].address, "city": city, "dc": dc}
        (section or self.file)["hosts"].append(host | fields)

    def drop(self, name):
        self.file["hosts"] = [host for host in self.file["hosts"] if host["name"] != name]

    def provide(self, name):
        """Boots a fresh machine, which accepts the operator's key."""
        self[name].boot()
        key = self.key.with_suffix(".pub").read_text().strip()
        self[name].run(f"mkdir -m 700 .ssh; echo '{key}' > .ssh/authorized_keys", "ops")

    def open_desk(self):
        """Boots a fresh desk, with the packages `old.deb`, `tenon.deb` and `next.deb`."""
        if DESK not in self.machines:
            self.machines[DESK] = Machine(self.network, DESK, "office")
        self.provide(DESK)
        home = self[DESK].path("/home/ops")
        shutil.copy(self.key, home / ".ssh/id_ed25519")
        host_key = (WORK / "debian/etc/ssh/ssh_host_ed25519_key.pub").read_text()
        (home / ".ssh/known_hosts").write_text(f"* {host_key}")
        shutil.copy(WORK / "new.deb", home / "tenon.deb")
        for name in "old.deb", "next.deb":
            shutil.copy(WORK / name, home)
        self[DESK].path("/etc/apt/apt.conf.d/yes").write_text('APT::Get::Assume-Yes "true";\n')
        self[DESK].run("chown -R ops: /home/ops")

    def install_at_desk(self):
        self.open_desk()
        self.shell("sudo apt install ./tenon.deb ansible-core")

    def save_file(self):
        self[DESK].path("/home/ops/cluster.json").write_text(json.dumps(self.file))

    def shell(self, script, **options):
        return self[DESK].run(script, "ops", **options)

    def tenon(self, arguments, **options):
        return self.shell(f". tenon-deploy/env; tenon {arguments}", **options)

    def status(self):
        return json.loads(self.tenon("status --json"))

    def members(self):
        return {node["name"]: node for node in json.loads(self.tenon("node list --json"))}

    def processes(self):
        return {host.name: host.processes() for host in self.hosts()}

    def spawn(self, *words, log, **streams):
        """Starts a client at the desk, for `Writer`."""
        command = self[DESK].command(f". tenon-deploy/env; exec {' '.join(words)} {self.client}", "ops")
        return self.network.spawn(DESK, *command, log=log, **streams)

    def play(self, options="", *, fails=False, book="site"):
        """Renders the topology, runs the playbook, and returns its output."""
        self.save_file()
        self.shell(RENDER)
        begin = time.monotonic()
        command = self[DESK].command(f"{ANSIBLE}/{book}.yml {options} 2>&1", "ops")
        done = run(*command, stdin=subprocess.DEVNULL, status=None)
        self.output += done.stdout
        (self.network.folder / "ansible.log").write_text(self.output)
        print(f"\n{time.monotonic() - begin:5.0f} s  {book}.yml {options}", end=" ", file=sys.stderr)
        if (done.returncode != 0) != fails:
            raise Failure(f"the playbook has exited with {done.returncode}:\n{done.stdout[-8000:]}")
        return done.stdout

    def kill_play(self, options, *, task, book="site"):
        """Kills the playbook with all its local processes, as soon as it begins `task`."""
        self.save_file()
        self.shell(RENDER)
        script = f"PYTHONUNBUFFERED=1 {ANSIBLE}/{book}.yml {options} 2>&1"
        command = self[DESK].command(script, "ops")
        play = self.network.spawn(DESK, *command, log="killed", stdout=subprocess.PIPE)
        output = ""
        for line in play.stdout:
            output += line
            if line.startswith(f"TASK [tenon : {task}"):
                os.killpg(play.pid, signal.SIGKILL)
                play.wait()
                return
        raise Failure(f"the playbook has ended before the task {task}:\n{output[-8000:]}")
