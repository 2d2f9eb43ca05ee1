"""An encrypted cluster with a master key of its own, which ends with the cluster."""

import base64
import json
import secrets
import shutil
import subprocess
from pathlib import Path

from cluster import Cluster
from commands import eventually, run


class Bank(Cluster):
    def __init__(self, home: Path) -> None:
        self.home = home
        self.master = home / "master.key"
        home.mkdir()
        self.master.touch(mode=0o600)
        self.add_master_key()
        settings = [f"master-key=file:{self.master}", "segment-bytes=9MiB", "segments=5"]
        super().__init__(settings=[*settings, "allow-volatile"], folder=home / "cluster")

    def stop(self) -> None:
        """Destroys the disks, the CA and the master key."""
        super().stop()
        shutil.rmtree(self.home)

    def add_master_key(self) -> None:
        new = base64.b64encode(secrets.token_bytes(32)).decode()
        self.master.write_text(f"{new}\n{self.master.read_text()}")

    def attempt(
        self, *words: object, status: int | None = None
    ) -> subprocess.CompletedProcess[str]:
        return run(*self.command(*words), status=status, env=self.environment)

    def encrypt(self) -> None:
        eventually(lambda: self.attempt("key", "enable").returncode == 0, pause=0.5)

    def keyspaces(self) -> dict[str, int]:
        """Returns the number of each keyspace of users."""
        listed = json.loads(self.tenon("keyspace", "list", "--json", "--timeout", "60s"))
        return {each["name"]: each["id"] for each in listed}

    def rows(self, keyspace: str) -> str:
        return self.tenon("scan", "--keyspace", keyspace, "--timeout", "60s")

    def content(self) -> dict[str, str]:
        return {name: self.rows(name) for name in self.keyspaces()}
