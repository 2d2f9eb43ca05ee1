"""Types the `console` blocks of the manual on hosts in namespaces, and compares the outputs.

The notation is that of Tests/EndToEndTests/DocumentedSession.swift, which runs the pages that
need only one machine. `host1$ ` names a host, and `host1$ ^C` ends its node.
"""

import re
import signal
import subprocess
from dataclasses import dataclass

from cluster import TENON, Operator
from commands import PATIENCE, Failure, eventually
from hosts import DESK, SMALL_LOG
from network import Network

DATA = "/var/lib/tenon"
CLUSTER_ID = r"\b[0-9a-f]{32}\b"
VARYING = {
    r"\d{4}-\d\d-\d\dT[\d:.]+Z|the beginning": "TIME",
    CLUSTER_ID: "ID",
    r"\b\d{9,}\b": "NUMBER",
    r" +": " ",
}
# These commands change nothing, so a reader can repeat them until the cluster has settled.
LOOKS = re.compile(r"tenon (node list|topology|get|status|audit list)\b")


def normalized(text: str) -> list[str]:
    for pattern, name in VARYING.items():
        text = re.sub(pattern, name, text)
    return [line.strip() + "\n" for line in text.strip().splitlines()]


@dataclass
class Step:
    host: str
    command: str
    output: str

    def matches(self, status: int, output: str) -> bool:
        """The sign `…` stands for any text, and alone in a line for any lines."""
        pattern = "".join(
            r"(?:.*\n)*?" if line == "…\n" else ".*".join(map(re.escape, line.split("…")))
            for line in normalized(self.output)
        )
        must_fail = bool(re.search("(?m)^error:", self.output))
        is_shown = bool(re.fullmatch(pattern, "".join(normalized(output))))
        return is_shown and (status != 0) == must_fail


def steps_of(page: str) -> list[Step]:
    steps = []
    for block in re.findall(r"(?ms)^```console\n(.*?)^```", page):
        parts = re.split(r"(?m)^(host\d+)?\$ ((?:.*\\\n)*.*)\n", block)
        for host, command, output in zip(parts[1::3], parts[2::3], parts[3::3], strict=True):
            steps.append(Step(host or DESK, command, output))
    return steps


class Reader:
    """A person at 10.0.0.5, with a terminal on each of the hosts 10.0.0.1 to 10.0.0.4.

    Each host has its own folders and variables. `cp` stands for `scp`, and nodes get a small log.
    """

    def __init__(self, network: Network) -> None:
        self._network = network
        self._nodes: dict[str, subprocess.Popen[str]] = {}
        self._cluster_id = ""
        self._environment = Operator().environment
        self._environment["PATH"] = f"{network.folder}/bin:{self._environment['PATH']}"
        (network.folder / "bin").mkdir()
        (network.folder / "bin/tenon").symlink_to(TENON)
        for host in "host1", "host2", "host3", "host4", DESK:
            network.plug(host, "shanghai")
            for folder in DATA, "/tmp":
                (network.folder / (host + folder)).mkdir(parents=True)
            (network.folder / host / "variables").touch()

    def follow(self, step: Step) -> None:
        if step.command == "^C":
            self._interrupt(step.host)
        elif step.command.startswith("tenon serve"):
            script = " --".join((f"cd {step.host}; exec {self._localized(step)}", *SMALL_LOG))
            self._nodes[step.host] = self._network.spawn(
                step.host, "bash", "-c", script, log=step.host, env=self._environment
            )
        else:
            eventually(
                lambda: self._type(step),
                PATIENCE if LOOKS.match(step.command) else 0,
                what=f"`{step.command}` gives the documented output",
                despite=(Failure,),
                pause=0.2,
            )

    def _type(self, step: Step) -> bool:
        script = f"""exec 2>&1; cd {step.host}; source ./variables
            trap 'export -p > variables' EXIT
            {self._localized(step)}"""
        done = self._network.run(
            step.host, "bash", "-c", script, status=None, input="", env=self._environment
        )
        output = done.stdout.replace(str(self._network.folder / step.host), "")
        if not step.matches(done.returncode, output):
            for host, node in self._nodes.items():
                if node.poll() is not None:
                    output += f"\nthe node of {host} has ended: {self._network.log(host)[-1000:]}"
            raise Failure(f"exit code {done.returncode}, output:\n{output}")
        if re.search(CLUSTER_ID, step.output):
            self._cluster_id = re.findall(CLUSTER_ID, output)[0]
        return True

    def _localized(self, step: Step) -> str:
        command = re.sub(CLUSTER_ID, self._cluster_id, re.sub(r"^scp\b", "cp", step.command))
        return re.sub(
            rf"(?:(host\d):)?({DATA}|/tmp)\b",
            lambda path: f"{self._network.folder}/{path[1] or step.host}{path[2]}",
            command,
        )

    def _interrupt(self, host: str) -> None:
        node = self._nodes.pop(host)
        node.send_signal(signal.SIGINT)
        if node.wait(PATIENCE) != 0:
            raise Failure(f"the node of {host} has failed: {self._network.log(host)[-1000:]}")
