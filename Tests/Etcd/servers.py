"""Starts gateways and etcd beside a cluster, and ends them after the test."""

import base64
import http.client
import json
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import unittest

import commands
from cluster import Cluster, request
from commands import PATIENCE, free_port, run

GATEWAY = os.environ["TENON_GATEWAY_BINARY"]


def eventually(what, find):
    """Returns the first true result, although a server may not answer meanwhile."""
    errors = OSError, http.client.HTTPException
    return commands.eventually(find, what=what, despite=errors, pause=0.1)


def fetch(port, path, body=None):
    # The limit only ends a call that hangs, and leaves `eventually` time for another one.
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE * 2 / 3)
    answer = request(connection, "GET" if body is None else "POST", path, body)
    text = answer.body.decode()
    if answer.status != 200:
        raise OSError(f"{path}: {answer.status} {text}")
    return text


def encoded(data):
    return base64.b64encode(data).decode()


class Process:
    def __init__(self, test, *words, **options):
        self.words, self.options = list(map(str, words)), options
        self.log = test.folder / f"{pathlib.Path(words[0]).name}-{id(self)}.log"
        self.start()
        test.addCleanup(self.kill)

    def start(self):
        with self.log.open("a") as log:
            self.process = subprocess.Popen(
                self.words, stdout=log, stderr=log, start_new_session=True, **self.options)

    def kill(self):
        if self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()

    def output(self):
        return self.log.read_text(errors="replace")


class Server(Process):
    """A server of etcd's protocol."""

    def __init__(self):
        self.port, self.monitor = free_port(), free_port()
        self.address = f"127.0.0.1:{self.port}"
        self.url = f"http://{self.address}"

    def ready(self):
        def is_healthy():
            assert self.process.poll() is None, self.output()
            return fetch(self.monitor, "/health")
        eventually("the server is healthy", is_healthy)
        return self

    def call(self, path, **fields):
        return json.loads(fetch(self.port, f"/v3/{path}", json.dumps(fields, default=encoded)))

    def revision(self):
        return int(self.call("kv/range", key=b"\0")["header"]["revision"])

    def rows(self):
        return self.call("kv/range", key=b"\0", range_end=b"\0").get("kvs", [])


class Etcd(Server):
    def __init__(self, test, *flags, scheme="http"):
        super().__init__()
        self.url, peer = f"{scheme}://{self.address}", f"http://127.0.0.1:{free_port()}"
        Process.__init__(
            self, test, "etcd", "--data-dir", test.folder / f"etcd-{self.port}",
            "--listen-client-urls", self.url, "--advertise-client-urls", self.url,
            "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
            "--listen-metrics-urls", f"http://127.0.0.1:{self.monitor}",
            "--initial-cluster", f"default={peer}", *flags)


class Gateway(Server):
    def __init__(self, test, *flags, **environment):
        super().__init__()
        Process.__init__(
            self, test, GATEWAY, "serve", "--listen", self.address,
            "--monitor", f"127.0.0.1:{self.monitor}", *(flags or ["--plaintext"]),
            env=test.environment | environment)

    def is_active(self):
        return "\ntenon_gateway_active 1" in fetch(self.monitor, "/metrics")


def active(gateways):
    def find():
        found = [gateway for gateway in gateways if gateway.is_active()]
        return len(found) == 1 and found[0]
    return eventually("one gateway is active", find)


class ClusterTest(unittest.TestCase):
    """Each test has three nodes, unless `options` say otherwise. With TENON_KEEP, its folder stays."""

    options: tuple[object, ...] = ()

    def run(self, result=None):
        """Ends the servers after an interruption too, when unittest omits the cleanups."""
        signal.signal(signal.SIGTERM, signal.default_int_handler)
        try:
            return super().run(result)
        finally:
            self.doCleanups()

    def setUp(self):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="tenon-etcd-"))
        if not os.environ.get("TENON_KEEP"):
            self.addCleanup(shutil.rmtree, self.folder)
        self.cluster = self.enterContext(Cluster(*self.options, folder=self.folder / "cluster"))
        self.environment, self.tenon = self.cluster.environment, self.cluster.tenon

    def certificate(self):
        """Returns the files of a certificate for 127.0.0.1 that is its own authority."""
        files = self.folder / "own.pem", self.folder / "own.key"
        run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=test",
            "-addext", "subjectAltName=IP:127.0.0.1", "-out", files[0], "-keyout", files[1])
        return files
