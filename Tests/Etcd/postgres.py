"""Patroni promotes a replica when the primary dies, but not when a gateway or a node dies."""

import contextlib
import json
import os
import pathlib
import shutil
import signal
import time

from servers import (
    ClusterTest,
    Gateway,
    Process,
    active,
    eventually,
    fetch,
    free_port,
    run,
)

PROGRAMS = max(pathlib.Path("/usr/lib/postgresql").glob("*/bin"))
LEASE_SECONDS = 25


class Member(Process):
    def __init__(self, test, name, gateways):
        self.api, self.port, self.home = free_port(), free_port(), test.folder / name
        self.home.mkdir()
        # PostgreSQL refuses to run as root.
        user = "nobody" if os.geteuid() == 0 else None
        if user:
            test.folder.chmod(0o711)
            shutil.chown(self.home, user)
        api, database = (
            dict.fromkeys(["listen", "connect_address"], f"127.0.0.1:{port}")
            for port in (self.api, self.port))
        (self.home / "patroni.yml").write_text(json.dumps({
            "scope": "bank", "name": name, "restapi": api, "watchdog": {"mode": "off"},
            "etcd3": {"hosts": [gateway.address for gateway in gateways]},
            "bootstrap": {"dcs": {"ttl": LEASE_SECONDS, "loop_wait": 2, "retry_timeout": 10}},
            "postgresql": database | {
                "data_dir": f"{self.home}/data", "bin_dir": str(PROGRAMS),
                "pgpass": f"{self.home}/pgpass", "parameters": {"unix_socket_directories": ""},
                "authentication": {
                    "superuser": {"username": "postgres"}, "replication": {"username": "copier"}}}}))
        super().__init__(
            test, "patroni", "patroni.yml", cwd=self.home, user=user,
            env=os.environ | {"HOME": str(self.home), "LC_ALL": "C"})

    def kill(self):
        super().kill()
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            file = self.home / "data/postmaster.pid"
            os.kill(int(file.read_text().split()[0]), signal.SIGQUIT)
            eventually("PostgreSQL ends", lambda: not file.exists())

    def sql(self, text):
        address = f"postgresql://postgres@127.0.0.1:{self.port}"
        return run(PROGRAMS / "psql", address, "-XAtc", text).stdout.strip()


class Patroni(ClusterTest):
    def assert_roles_outlast_a_lease(self, primary, replica):
        end = time.monotonic() + LEASE_SECONDS + 5
        while time.monotonic() < end:
            primary.sql("insert into payments values (1)")
            self.assertEqual(replica.sql("select pg_is_in_recovery()"), "t")
            time.sleep(0.5)
        self.assertEqual(json.loads(fetch(primary.api, "/primary"))["timeline"], 1)

    def test_only_the_death_of_the_primary_promotes_the_replica(self):
        gateways = [Gateway(self).ready() for _ in range(2)]
        primary = Member(self, "first", gateways)
        eventually("a primary runs", lambda: fetch(primary.api, "/primary"))
        primary.sql("create table payments (amount int)")
        replica = Member(self, "second", gateways)
        eventually("a replica runs", lambda: fetch(replica.api, "/replica"))
        active(gateways).kill()
        self.assert_roles_outlast_a_lease(primary, replica)
        self.cluster.control("kill", self.cluster.leader("etcd"))
        self.assert_roles_outlast_a_lease(primary, replica)
        count = "select count(*) from payments"
        paid = primary.sql(count)
        eventually("the replica has all rows", lambda: replica.sql(count) == paid)
        primary.kill()
        eventually("the replica is promoted", lambda: replica.sql("select pg_is_in_recovery()") == "f")
        replica.sql("insert into payments values (1)")
        self.assertEqual(int(replica.sql(count)), int(paid) + 1)
