"""A cluster of real nodes, and requests to their HTTP addresses."""

import http.client
import json
import os
import pathlib
import secrets
import shutil
import socket
import subprocess
import tempfile
import time
import unittest
import uuid

ROOT = pathlib.Path(__file__).resolve().parents[2]
TENON = os.environ["TENON_BINARY"]


def eventually(condition, seconds=30):
    """Returns the first true result of `condition`. Only another process can make it true."""
    end = time.monotonic() + seconds
    while not (result := condition()):
        assert time.monotonic() < end, f"the condition is still false after {seconds} s"
        time.sleep(0.02)
    return result


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return listener.getsockname()[1]


def uuid7(seconds_ahead=0):
    milliseconds = int((time.time() + seconds_ahead) * 1000)
    return str(uuid.UUID(int=milliseconds << 80 | 7 << 76 | 2 << 62 | secrets.randbits(62)))


def request(connection, method, path, body=None, headers=()):
    """Sends one request. The answer has the further attributes `body` and `json`."""
    try:
        connection.request(method, path, body, dict(headers))
        answer = connection.getresponse()
        answer.body = answer.read()
    finally:
        connection.close()
    is_json = answer.headers["Content-Type"] == "application/json" and answer.body
    answer.json = json.loads(answer.body) if is_json else None
    return answer


class Cluster:
    def __init__(self, *options):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix="tenon-http-"))
        self.environment = dict(os.environ)
        try:
            self.start(options)
        except BaseException:
            self.stop()
            raise

    def start(self, options):
        started = json.loads(self.control(
            "start", "--base-port", "0", "--json", "--serve-option", "allow-volatile", *options))
        self.environment.update(
            TENON_ENDPOINTS=",".join(started["endpoints"]), TENON_CERTS=started["certs"],
            TENON_CA=f"{self.folder}/certs")
        self.origins = {node["name"]: node["http"] for node in self.status()}
        self.admin = self.token("admin")
        self.monitor = self.token("watcher", "monitor")
        eventually(lambda: all(self.is_ready(node) for node in self.origins), 60)

    def stop(self):
        self.control("stop")
        shutil.rmtree(self.folder)

    def tenon(self, *arguments):
        """Runs a command that must succeed, and returns its output."""
        done = subprocess.run(
            [TENON, *map(str, arguments)], env=self.environment, capture_output=True, text=True)
        assert done.returncode == 0, f"{arguments}: {done.stdout}{done.stderr}"
        return done.stdout.strip()

    def control(self, *arguments):
        return self.tenon("cluster", *arguments, "--dir", self.folder)

    def background(self, *arguments):
        return subprocess.Popen(
            [TENON, *map(str, arguments)], env=self.environment, stdout=subprocess.DEVNULL)

    def status(self):
        return json.loads(self.tenon("status", "--json"))["nodes"]

    def leader(self):
        """Returns the name of the node that leads the first tablet of the keyspace `default`."""
        return eventually(lambda: [
            node["name"] for node in self.status() for tablet in node.get("tablets", [])
            if (tablet["tablet"], tablet["role"]) == (2, "leader")])[0]

    def other_than(self, name):
        return next(node for node in self.origins if node != name)

    def token(self, principal, *roles):
        for role in roles:
            self.tenon("access", "grant", principal, role)
        return self.tenon("access", "token", "create", principal)

    def address(self, node):
        host, port = self.origins[node].removeprefix("http://").split(":")
        return host, int(port)

    def ask(self, method, path, body=None, headers=(), node="n1", token=None):
        """Sends a request as `admin`, or with `token`. An empty token sends no token."""
        token = self.admin if token is None else token
        login = {"Authorization": f"Bearer {token}"} if token else {}
        connection = http.client.HTTPConnection(*self.address(node), timeout=20)
        return request(connection, method, path, body, login | dict(headers))

    def is_ready(self, node):
        try:
            return self.ask("GET", "/health/ready", node=node, token="").status == 200
        except ConnectionError:
            return False

    def restart(self, node):
        self.control("restart", node)
        eventually(lambda: self.is_ready(node))

    def cut_off(self, name):
        for other in set(self.origins) - {name}:
            for sender, receiver in (name, other), (other, name):
                self.tenon("drill", "inject", "link", "--node", sender, "--to", receiver, "--cut")

    def heal(self):
        self.tenon("drill", "clear", "--node", "all")
        eventually(lambda: all(self.is_ready(node) for node in self.origins))


class ClusterTest(unittest.TestCase):
    """Tests that share a cluster. Each test leaves all nodes running."""

    options = ["--enable-fault-injection"]

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(*cls.options)
        cls.addClassCleanup(cls.cluster.stop)
        cls.ask = cls.cluster.ask
