"""A kernel network in namespaces, without a connection to the machine's own network.

    n1 ─┬─ site shanghai ── line ─┐
    n2 ─┘                         ├─ core
    n3 ─── site beijing ─── line ─┘

Each host is a namespace. The sites, the lines and the core lie in the namespace `switch`.
Faults happen there, so a sender gets neither an error nor a reset.
"""

import json
import os
import secrets
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from commands import run

SWITCH = "switch"


class Network:
    """Hosts in sites. All commands run in `folder`, which stays only with TENON_KEEP.

    `round_trip_ms` is the delay between any two sites. Each host has an address in each subnet.
    """

    def __init__(self, round_trip_ms: int = 0, subnets: tuple[str, ...] = ("10.0.0.",)) -> None:
        self.round_trip_ms, self.subnets = round_trip_ms, subnets
        self.prefix = f"tenon-{secrets.token_hex(4)}-"
        self.folder = Path(tempfile.mkdtemp(prefix=self.prefix))
        self.addresses: dict[str, list[str]] = {}
        self.sites: list[str] = []
        self._processes: list[subprocess.Popen[str]] = []
        janitor: list[str | Path] = [sys.executable, Path(__file__).with_name("janitor.py")]
        if os.environ.get("TENON_KEEP"):
            print(f"the logs stay in {self.folder}", file=sys.stderr)
        else:
            janitor.append(self.folder)
        self._janitor = subprocess.Popen(
            janitor, stdin=subprocess.PIPE, text=True, start_new_session=True
        )
        self._add_namespace(SWITCH)
        self._configure(SWITCH, "link add core up type bridge mcast_snooping 0")

    def close(self) -> None:
        for process in self._processes:
            process.kill()
            process.wait()
        self._janitor.communicate()

    def command(self, host: str, *words: object) -> list[str]:
        return ["ip", "netns", "exec", self.prefix + host, *map(str, words)]

    def run(self, host: str, *words: object, **options: Any) -> subprocess.CompletedProcess[str]:
        return run(*self.command(host, *words), cwd=self.folder, **options)

    def spawn(self, host: str, *words: object, log: str, **options: Any) -> subprocess.Popen[str]:
        """Starts a process that ends with the network at the latest."""
        command = self.command(host, *words)
        with (self.folder / f"{log}.log").open("a") as file:
            options = {"stdin": subprocess.DEVNULL, "stdout": file, "stderr": file, **options}
            options.setdefault("start_new_session", True)
            process = subprocess.Popen(command, cwd=self.folder, text=True, **options)
        self._processes.append(process)
        return process

    def log(self, name: str) -> str:
        return (self.folder / f"{name}.log").read_text(errors="replace")

    def plug(self, host: str, site: str) -> None:
        """Adds a host. Its port of the switch has the host's name."""
        if site not in self.sites:
            self._add_site(site)
        self._add_namespace(host)
        self._configure(
            SWITCH,
            f"link add name {host} type veth peer name eth0 netns {self.prefix}{host}",
            f"link set dev {host} master site{self.sites.index(site)} up",
        )
        self.addresses[host] = [f"{subnet}{len(self.addresses) + 1}" for subnet in self.subnets]
        # A packet of 64 KiB would pass a narrow line as one burst.
        steps = ["link set lo up", "link set eth0 gso_max_segs 12 up"]
        for subnet, address in zip(self.subnets, self.addresses[host], strict=True):
            bits, flag = (64, "nodad") if ":" in subnet else (24, "")
            steps.append(f"address add {address}/{bits} dev eth0 noprefixroute {flag}")
            # CUBIC fills the buffers of a line, and is the default of most machines.
            steps.append(f"route add {subnet}0/{bits} dev eth0 src {address} congctl cubic")
        self._configure(host, *steps)

    def drop(self, *matches: str) -> None:
        """Drops exactly the packets that fit one of these nftables matches."""
        rules = "".join(f"{match} drop; " for match in matches)
        script = f"""flush ruleset
            table bridge faults {{
                chain wire {{ type filter hook forward priority 0; {rules}}}
            }}"""
        self.run(SWITCH, "nft", "-f", "-", input=script)

    def cut(self, site: str) -> None:
        """Silences a site. As behind a router, no failed ARP request reveals the cut."""
        line = f"from{self.sites.index(site)}"
        self.drop(*(f"{end} {line} meta l4proto tcp" for end in ("iifname", "oifname")))

    def heal(self) -> None:
        self.drop()

    def narrow(self, megabits: int, *sites: str, buffer_ms: int = 20) -> None:
        """Limits both directions of the lines of these sites, or of all sites."""
        for number in map(self.sites.index, sites or self.sites):
            for device in f"from{number}", f"to{number}":
                shape = f"tbf rate {megabits}mbit burst 64kb latency {buffer_ms}ms".split()
                self.run(SWITCH, "tc", "qdisc", "replace", "dev", device, "root", *shape)

    def bytes_from(self, site: str) -> int:
        return self._bytes_sent(f"from{self.sites.index(site)}")

    def bytes_to(self, site: str) -> int:
        return self._bytes_sent(f"to{self.sites.index(site)}")

    def _bytes_sent(self, device: str) -> int:
        (link,) = json.loads(self.run(SWITCH, "ip", "-s", "-j", "link", "show", device).stdout)
        return int(link["stats64"]["tx"]["bytes"])

    def _add_namespace(self, host: str) -> None:
        print(self.prefix + host, file=self._janitor.stdin, flush=True)
        run("ip", "netns", "add", self.prefix + host)

    def _add_site(self, site: str) -> None:
        bridge, near, far = (f"{name}{len(self.sites)}" for name in ("site", "from", "to"))
        self.sites.append(site)
        if self.round_trip_ms:
            self._configure(SWITCH, f"tuntap add {near} mode tap", f"tuntap add {far} mode tap")
        else:
            self._configure(SWITCH, f"link add {near} type veth peer name {far}")
        self._configure(
            SWITCH,
            f"link add {bridge} up type bridge mcast_snooping 0",
            f"link set {near} master {bridge} up",
            f"link set {far} master core up",
        )
        if self.round_trip_ms:
            # A round trip passes two lines twice.
            line = sys.executable, Path(__file__).with_name("delay_line.py")
            self.spawn(SWITCH, *line, near, far, self.round_trip_ms / 4, log="lines")

    def _configure(self, host: str, *steps: str) -> None:
        self.run(host, "ip", "-batch", "-", input="\n".join(steps) + "\n")
