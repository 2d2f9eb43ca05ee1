"""The cluster that the Python library starts for the tests of applications. packages.py tests its fixtures."""

import importlib
import os
import socket
import subprocess
import sys
import tempfile
import unittest
import urllib.parse
from pathlib import Path
from unittest import mock

from cluster import TENON
from commands import eventually, free_port, run
from conductor import SOURCES
from python_library import tenon

testing = importlib.import_module(f"{tenon.__name__}.testing")


class LocalCluster(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="tenon-clients-")))
        self.enterContext(mock.patch.object(tempfile, "tempdir", str(self.folder)))

    def test_a_cluster_ignores_the_environment_and_leaves_nothing(self) -> None:
        self.enterContext(mock.patch.dict(os.environ, TENON_ENDPOINTS=f"127.0.0.1:{free_port()}", TENON_TOKEN="wrong"))
        with testing.LocalCluster() as cluster, cluster.client() as client:
            names = [cluster.create_keyspace() for _ in range(2)]
            self.assertEqual([client.keyspace(name).add("count", 1) for name in names], [1, 1])
            cluster.drop_keyspace(names[0])
        cluster.stop()
        url = urllib.parse.urlsplit(cluster.endpoints[0])
        self.assertRaises(ConnectionRefusedError, socket.create_connection, (url.hostname, url.port))
        self.assertEqual(list(self.folder.iterdir()), [])

    def test_a_terminated_program_leaves_nothing(self) -> None:
        program = "import sys, tenon.testing; tenon.testing.LocalCluster(); sys.stdin.read()"
        environment = os.environ | {"PYTHONPATH": str(SOURCES["Python"]), "TMPDIR": str(self.folder)}
        with subprocess.Popen([sys.executable, "-c", program], env=environment, stdin=subprocess.PIPE) as tests:
            # The signal usually comes while the command still starts the node.
            (data,) = eventually(lambda: list(self.folder.glob("*/.tenon")), what="the cluster starts")
            self.addCleanup(run, TENON, "cluster", "stop", "--dir", data, status=None)
            tests.terminate()
        eventually(lambda: not list(self.folder.iterdir()), what="the cluster has ended")

    def test_a_failed_start_names_its_cause_and_leaves_nothing(self) -> None:
        self.assertRaisesRegex(testing.CommandFailed, "TENON_BINARY", testing.LocalCluster, binary=self.folder / "absent")
        self.assertRaisesRegex(testing.CommandFailed, "--nodes 0 .* has exited", testing.LocalCluster, nodes=0)
        self.assertEqual(list(self.folder.iterdir()), [])
