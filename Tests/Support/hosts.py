"""A deployed cluster: one host for each node, set up by the commands of Docs/Guides/DeployByHand.md.

    with Hosts(THREE_CITIES) as hosts:
        hosts.network.cut("shanghai")
        print(hosts.tenon("status"))

It needs root, and `require_hosts` of `deploy/lib/common.bash`.
"""

import shutil
import subprocess
from collections.abc import Sequence
from typing import Any, Self

from cluster import TENON, Operator, last_of_each
from commands import PATIENCE, Failure, eventually
from network import Network

ONE_CITY = "shanghai/sh1", "shanghai/sh2", "shanghai/sh3"
THREE_CITIES = "shanghai/sh1", "shanghai/sh2", "beijing/bj1", "beijing/bj2", "shenzhen/sz1"
# The operator's own machine.
DESK = "desk"
PORT = 7501
# A node writes its whole log at the first start, and a temporary folder can be in memory.
SMALL_LOG = "segments=16", "segment-bytes=9MiB", "allow-volatile"


class Hosts(Operator):
    """The nodes n1, n2, … at `places`, each as CITY/DC. Each city is a site of the network.

    Commands run on DESK, in the site `desk_site`. `plant` names a planted fault of `program`.
    """

    def __init__(
        self,
        places: Sequence[str],
        network: Network | None = None,
        *,
        desk_site: str = "office",
        settings: Sequence[str] = (),
        program: str = TENON,
        plant: str = "",
    ) -> None:
        super().__init__()
        self.network = network or Network()
        self.folder = self.network.folder
        self.places = {f"n{number}": place.split("/") for number, place in enumerate(places, 1)}
        self.nodes: dict[str, subprocess.Popen[str]] = {}
        options = (f"--{setting}" for setting in last_of_each((*SMALL_LOG, *settings)))
        self._serve = [program, "serve", *options]
        self._node_environment = self.environment | ({"TENON_PLANT": plant} if plant else {})
        try:
            self._deploy(desk_site)
        except BaseException:
            self.network.close()
            raise

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.network.close()

    def command(self, *words: object) -> list[str]:
        return self.network.command(DESK, TENON, *words)

    def run(self, *words: object, **options: Any) -> subprocess.CompletedProcess[str]:
        """Runs any program on DESK. `tenon` is on its path."""
        return self.network.run(DESK, *words, env=self.environment, **options)

    def spawn(self, *words: object, log: str, **options: Any) -> subprocess.Popen[str]:
        return self.network.spawn(DESK, *words, log=log, env=self.environment, **options)

    def endpoints(self, host: str) -> list[str]:
        return [
            f"[{a}]:{PORT}" if ":" in a else f"{a}:{PORT}" for a in self.network.addresses[host]
        ]

    def nodes_in(self, city: str) -> list[str]:
        return [node for node, place in self.places.items() if place[0] == city]

    def serve(self, node: str) -> None:
        city, dc = self.places[node]
        self.nodes[node] = self.network.spawn(
            node,
            *self._serve,
            *("--name", node, "--data", node, "--listen", ",".join(self.endpoints(node))),
            *("--locality", f"city={city},dc={dc}", "--cluster", self._founders()),
            log=node,
            env=self._node_environment,
        )

    def kill(self, *nodes: str) -> None:
        for node in nodes:
            self.nodes[node].kill()
        for node in nodes:
            self.nodes.pop(node).wait()

    def survive_city(self, home: str) -> None:
        """Lets the keyspace `default` survive the loss of a city, with its leader in `home`."""
        policy = "--survive", "city", "--replicas", len(self.places), "--home", f"={home}"
        self.tenon("keyspace", "alter", "default", *policy, "--timeout", f"{PATIENCE}s")

        def is_placed() -> bool:
            self.tenon("topology", "check")
            (tablet,) = self.tablets("default")
            has_voters = tablet["state"] == "settled" and len(tablet["voters"]) == len(self.places)
            return has_voters and tablet["leader"] in self.nodes_in(home)

        eventually(is_placed, what="the policy holds", despite=(Failure,), pause=0.5)
        self.await_ready()

    def await_ready(self) -> None:
        def is_ready() -> bool:
            for node, process in self.nodes.items():
                assert process.poll() is None, f"{node} has ended: {self.network.log(node)[-2000:]}"
            return {node["name"] for node in self.status() if node.get("ready")} == set(self.nodes)

        eventually(is_ready, what="all nodes are ready", despite=(Failure,), pause=0.5)

    def _founders(self) -> str:
        return ",".join(f"{node}={'+'.join(self.endpoints(node))}" for node in self.places)

    def _deploy(self, desk_site: str) -> None:
        for node, (city, _) in self.places.items():
            self.network.plug(node, city)
        self.network.plug(DESK, desk_site)
        (self.folder / "bin").mkdir()
        (self.folder / "bin/tenon").symlink_to(TENON)
        self.environment.update(
            PATH=f"{self.folder}/bin:{self.environment['PATH']}",
            HOSTS_PREFIX=self.network.prefix,
            TENON_CERTS=f"{self.folder}/tenon-ca/admin",
            TENON_ENDPOINTS=",".join(self.endpoints(node)[0] for node in self.places),
        )
        self.run("tenon", "cert", "ca")
        self.run("tenon", "cert", "node", "--cluster", self._founders())
        for node in self.places:
            shutil.copytree(self.folder / "tenon-ca" / node, self.folder / node / "certs")
            self.serve(node)
        self.await_ready()
