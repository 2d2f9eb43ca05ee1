"""A cluster of real nodes, and requests to their HTTP addresses."""

import errno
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
# The longest wait in seconds. It guards only against hangs: Benchmarks/responsiveness judges speed.
PATIENCE = 120
# The commands that accept --timeout, and end as soon as they have their answers.
PATIENT_COMMANDS = {"access", "audit", "console", "drill", "export", "keyspace", "put", "status", "tablet"}


def eventually(condition, seconds=PATIENCE):
    """Returns the first true result of `condition`. Only another process can make it true."""
    end = time.monotonic() + seconds
    while not (result := condition()):
        assert time.monotonic() < end, f"the condition is still false after {seconds} s"
        time.sleep(0.02)
    return result


def reserve(port):
    """Whether `port` was free. As in `LoopbackPorts`, a closed connection then reserves it for a minute."""
    with socket.socket() as listener:
        try:
            listener.bind(("127.0.0.1", port))
        except OSError as error:
            if error.errno != errno.EADDRINUSE:
                raise
            return False
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        listener.listen()
        with socket.create_connection(("127.0.0.1", port)):
            listener.accept()[0].close()
    return True


def free_port():
    """Returns a port that neither another test nor an outgoing connection takes."""
    return eventually(lambda: reserve(port := 10_000 + secrets.randbelow(22_000)) and port)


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
        self.origins = {node["name"]: node["http"] for node in self.full_status()}
        self.admin = self.token("admin")
        self.monitor = self.token("watcher", "monitor")
        eventually(lambda: all(self.is_ready(node) for node in self.origins))

    def stop(self):
        self.control("stop")
        shutil.rmtree(self.folder)

    def tenon(self, *arguments):
        """Runs a command that must succeed, and returns its output."""
        if arguments[0] in PATIENT_COMMANDS and arguments[:2] != ("drill", "run"):
            arguments += ("--timeout", f"{PATIENCE}s")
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

    def full_status(self):
        """Returns a status in which all nodes answer. A client gives up on a very busy node."""
        def attempt():
            nodes = self.status()
            return all(node["reachable"] for node in nodes) and nodes

        return eventually(attempt)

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
        if path.startswith("/v1/kv/") and "timeoutMs" not in path:
            path += f"{'&' if '?' in path else '?'}timeoutMs={PATIENCE * 1000}"
        connection = http.client.HTTPConnection(*self.address(node), timeout=PATIENCE)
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
