"""Changes the primary of a cluster that was started with `--nodes 1 --standby`."""

import json
import os
import secrets
import signal
from pathlib import Path

from cluster import Cluster
from commands import PATIENCE, Failure, eventually


class Side:
    """One cluster of a pair."""

    def __init__(self, folder: Path) -> None:
        (node,) = json.loads((folder / "cluster.json").read_text())["nodes"]
        self.folder = folder
        self.address: str = node["address"]
        self.http: str = node["http"]


class Pair:
    """The two clusters. The names `primary` and `standby` follow their roles."""

    def __init__(self, cluster: Cluster) -> None:
        self._tenon = cluster.tenon
        self.primary = Side(cluster.folder)
        self.standby = Side(cluster.folder / "standby")

    def await_standby(self) -> None:
        """Waits until the standby has all earlier writes."""
        mark = secrets.token_hex(8)
        self._tenon("put", "mark", mark, "--endpoints", self.primary.address)
        read = "get", "mark", "--stale", "--endpoints", self.standby.address
        eventually(lambda: self._tenon(*read) == mark, what="the standby follows", despite=(Failure,), pause=0.1)

    def switch_over(self) -> None:
        self._tenon("standby", "switch-over", "--to", self.standby.address, "--timeout", f"{PATIENCE}s")
        self._exchange_roles()

    def cut(self) -> None:
        """Ends the services of the primary. Its later writes are lost, and it never learns of a promotion."""
        self.await_standby()
        for service in "agent", "follower":
            os.kill(int((self.primary.folder / f"{service}.pid").read_text().split()[0]), signal.SIGKILL)

    def promote(self) -> None:
        """Promotes the standby by force. The old primary is paused meanwhile, so that nothing fences it."""
        self._tenon("cluster", "pause", "n1", "--dir", self.primary.folder)
        try:
            self._tenon("standby", "promote", "--to", self.standby.address, "--yes")
        finally:
            self._tenon("cluster", "resume", "n1", "--dir", self.primary.folder)
        self._exchange_roles()

    def _exchange_roles(self) -> None:
        self.primary, self.standby = self.standby, self.primary
