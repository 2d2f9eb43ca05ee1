"""SeaweedFS on loopback, and a proxy in front of it that injects errors."""

import collections
import contextlib
import http.client
import http.server
import json
import os
import random
import subprocess
import threading

from cluster import request
from commands import PATIENCE, eventually, free_port

BUCKET = "bank"
# The store accepts both keys, until the proxy lets one expire.
KEYS = {"first": "made-up-secret-1", "second": "made-up-secret-2"}


@contextlib.contextmanager
def seaweedfs(folder):
    """Runs a store with an empty bucket, and yields its port."""
    keys = [{"accessKey": key, "secretKey": secret} for key, secret in KEYS.items()]
    identity = {"name": "agent", "credentials": keys, "actions": ["Read", "Write", "List"]}
    (folder / "s3.json").write_text(json.dumps({"identities": [identity]}))
    ports = {f"{part}.{kind}": free_port()
             for part in ("master", "volume", "filer", "s3") for kind in ("port", "port.grpc")}
    command = [
        os.environ["WEED"], f"-logdir={folder}", "server", f"-dir={folder}", "-ip=127.0.0.1",
        "-ip.bind=127.0.0.1", "-master.telemetry=false", "-master.peers=none",
        "-master.volumeSizeLimitMB=64", "-volume.max=32", "-s3", f"-s3.config={folder}/s3.json",
        "-s3.port.iceberg=0", f"-s3.localSocket={folder}/s3.sock",
        f"-filer.localSocket={folder}/filer.sock", *(f"-{name}={port}" for name, port in ports.items())]

    def succeeds(port, method, path):
        assert server.poll() is None, (folder / "log").read_text()
        connection = http.client.HTTPConnection("127.0.0.1", ports[port], timeout=PATIENCE)
        with contextlib.suppress(ConnectionError):
            return request(connection, method, path).status < 300
        return False

    with open(folder / "log", "w") as log, subprocess.Popen(
            command, cwd=folder, env={"HOME": str(folder)}, stdout=log, stderr=log) as server:
        try:
            eventually(lambda: succeeds("s3.port", "GET", "/status"))
            eventually(lambda: succeeds("filer.port", "POST", f"/buckets/{BUCKET}/"))
            yield ports["s3.port"]
        finally:
            server.kill()


class Listener(http.server.ThreadingHTTPServer):
    """An address of a proxy."""

    request_queue_size = 64

    def __init__(self, proxy):
        super().__init__(("127.0.0.1", 0), Handler)
        self.proxy, self.origin = proxy, f"http://127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, daemon=True).start()


class Proxy:
    """Spoils one of 40 requests. `counts` has the faults, connections, requests and manifests."""

    faults = ("500", "503", "redirect", "lost request", "lost answer", "cut answer")

    def __init__(self, store_port):
        self.store_port = store_port
        self.expired_key = None
        self.counts = collections.Counter()
        self.random = random.Random(1)
        self.lock = threading.Lock()
        self.origin, self.detour = Listener(self).origin, Listener(self).origin

    def count(self, event):
        with self.lock:
            self.counts[event] += 1
            return self.counts[event]

    def next_fault(self):
        self.count("requests")
        if self.random.randrange(40):
            return None
        fault = self.faults[self.count("faults") % len(self.faults)]
        self.count(fault)
        return fault


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self):
        self.proxy = self.server.proxy
        self.proxy.count("connections")
        self.store = http.client.HTTPConnection("127.0.0.1", self.proxy.store_port)
        with contextlib.closing(self.store), contextlib.suppress(ConnectionError):
            super().handle()

    def reply(self, status, body=b"", **headers):
        self.send_response(status)
        for name, value in ({"content-length": len(body)} | headers).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def spoil_or_forward(self):
        body = self.rfile.read(int(self.headers["content-length"]))
        fault = self.proxy.next_fault()
        self.close_connection = fault in ("lost request", "lost answer", "cut answer")
        if f"Credential={self.proxy.expired_key}/" in self.headers["authorization"]:
            self.proxy.count("expired key")
            self.reply(400, b"<Error><Code>ExpiredToken</Code></Error>")
        elif fault in ("500", "503"):
            self.reply(int(fault))
        elif fault == "redirect":
            # The store checks the signature, which covers the new address.
            self.reply(307, location=self.proxy.detour + self.path)
        elif fault != "lost request":
            self.forward(body, fault)

    def forward(self, body, fault):
        self.store.request(self.command, self.path, body, self.headers)
        answer = self.store.getresponse()
        content = answer.read()
        if fault == "cut answer":
            self.reply(answer.status, content[:-1], **{"content-length": len(content) or 1})
        elif fault != "lost answer":
            if self.command == "GET" and "/manifests/" in self.path:
                self.proxy.count("manifests")
            self.reply(answer.status, content)

    do_GET = do_PUT = do_DELETE = spoil_or_forward

    def log_message(self, *_):
        pass
