"""Starts nodes, gateways and etcd on loopback, and ends them after the test."""

import base64
import http.client
import json
import os
import pathlib
import random
import shutil
import signal
import socket
import subprocess
import tempfile
import time
import unittest

TENON, GATEWAY = os.environ["TENON_BINARY"], os.environ["TENON_GATEWAY_BINARY"]
# These ports lie below those of local clusters and of outgoing connections.
PORTS = iter(random.sample(range(12000, 19000), 7000))


def free_port():
    for port in PORTS:
        with socket.socket() as probe:
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                continue
            return port
    raise AssertionError("no port is free")


def eventually(what, find, seconds=120):
    """Returns the first true result. The limit only ends a test that hangs."""
    end, failure = time.monotonic() + seconds, None
    while time.monotonic() < end:
        try:
            if found := find():
                return found
        except (OSError, http.client.HTTPException) as error:
            failure = error
        time.sleep(0.1)
    raise AssertionError(f"waited in vain until {what}: {failure}")


def run(*words, status=0, **options):
    done = subprocess.run(
        list(map(str, words)), capture_output=True, text=True, timeout=900, check=False, **options)
    assert status in (None, done.returncode), f"{words}: {done.returncode}\n{done.stdout}{done.stderr}"
    return done


def fetch(port, path, body=None):
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=30)
    try:
        connection.request("GET" if body is None else "POST", path, body)
        answer = connection.getresponse()
        text = answer.read().decode()
    finally:
        connection.close()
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

    def call(self, path, **request):
        return json.loads(fetch(self.port, f"/v3/{path}", json.dumps(request, default=encoded)))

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
    """Each test has three nodes. With TENON_KEEP, its folder stays."""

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
        self.environment = dict(os.environ)
        self.addCleanup(self.cluster, "stop")
        for line in self.cluster("start", "--base-port", "0").splitlines():
            if line.startswith("export "):
                self.environment.update([line.removeprefix("export ").split("=", 1)])

    def tenon(self, *words):
        return run(TENON, *words, env=self.environment).stdout

    def cluster(self, *words):
        return self.tenon("cluster", *words, "--dir", self.folder / "cluster")

    def leader(self):
        def find():
            tablets = json.loads(self.tenon("tablet", "list", "--json"))
            return next(tablet["leader"] for tablet in tablets if tablet["keyspace"] == "etcd")
        return eventually("the keyspace has a leader", find)

    def certificate(self):
        """Returns the files of a certificate for 127.0.0.1 that is its own authority."""
        files = self.folder / "own.pem", self.folder / "own.key"
        run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=test",
            "-addext", "subjectAltName=IP:127.0.0.1", "-out", files[0], "-keyout", files[1])
        return files
