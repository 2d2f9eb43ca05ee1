"""A gateway keeps its access rules, survives bad input and slow readers, and hands over."""

import http.client
import json
import random
import socket
import struct
from pathlib import Path

from frames import PREFACE, call_head, frame, message
from servers import (
    GATEWAY,
    ClusterTest,
    Etcd,
    Gateway,
    Process,
    Server,
    active,
    encoded,
    eventually,
    fetch,
    run,
)


def metric(gateway: Gateway, name: str) -> int:
    return int(fetch(gateway.monitor, "/metrics").split(f"\ntenon_gateway_{name} ")[1].split()[0])


def peak_bytes(gateway: Gateway) -> int:
    return int(Path(f"/proc/{gateway.process.pid}/status").read_text().split("VmHWM:")[1].split()[0]) << 10


def get_frames(stream: int) -> bytes:
    """Returns a call of Range for the key `a`."""
    return call_head(stream, b"/etcdserverpb.KV/Range") + frame(0, 1, stream, message(b"\x0a\x01a"))


class Serving(ClusterTest):
    def grpc(self, server: Server, method: str, body: bytes) -> str:
        """Returns the status of a call with these very bytes."""
        (self.folder / "body").write_bytes(body)
        return str(int(run("judge", "status", f"{server.url}/etcdserverpb.{method}", self.folder / "body").stdout))

    def test_a_keyspace_at_its_quota_fails_over_and_can_be_emptied(self) -> None:
        first = Gateway(self).ready()
        for number in range(24):
            first.call("kv/put", key=b"k%d" % number, value=random.Random(number).randbytes(1 << 19))
        self.tenon("keyspace", "alter", "etcd", "--max-bytes", "4MiB")
        eventually("puts are refused", lambda: "database space exceeded" in run(
            "etcdctl", "--endpoints", first.url, "put", "a", "1", status=None).stderr)
        second = Gateway(self).ready()
        first.kill()
        active([second])
        self.assertEqual(second.call("kv/deleterange", key=b"k", range_end=b"l")["deleted"], "24")
        second.call("kv/compaction", revision=second.revision())
        eventually("puts work again", lambda: second.call("kv/put", key=b"a"))

    def check_many_parts_take_little_memory(self, gateway: Gateway) -> None:
        before = peak_bytes(gateway)
        for text in '{"compare":[' + "{}," * 600_000 + "{}]}", '{"other":[' + "0," * 900_000 + "0]}":
            self.assertRaisesRegex(OSError, "too many operations", fetch, gateway.port, "/v3/kv/txn", text)
        comparisons = b"\x0a\x00" * (1 << 19)
        for method, body in [
            ("KV/Txn", comparisons), ("KV/Txn", b"\x12\x84\x80\x40\x22\x80\x80\x40" + comparisons),
            ("Watch/Watch", b"\x0a\x84\x80\x40\x2a\x80\x80\x40" + bytes(1 << 20)),
        ]:
            self.assertEqual(self.grpc(gateway, method, message(body)), "3")
        self.assertLess(peak_bytes(gateway) - before, 48 << 20)

    def test_bad_input_gets_the_errors_of_etcd(self) -> None:
        etcd, gateway = Etcd(self).ready(), Gateway(self).ready()
        self.check_many_parts_take_little_memory(gateway)
        self.assertEqual(gateway.call("cluster/member/list")["members"][0]["peerURLs"], [gateway.url])
        for method, body in [
            ("KV/Range", message(b"\x0a\x01a")), ("KV/Range", message(b"")), ("KV/Range", message(b"\x0a\x09a")),
            ("KV/Put", struct.pack(">BI", 0, 2**31)), ("KV/Missing", message(b"")),
            ("KV/Put", message(b"\x0a\x01a\x12\x80\x80\x70" + bytes(0x70 << 14))),
            ("KV/Txn", message(b"\x12\x00")), ("Lease/LeaseKeepAlive", message(b"\x08\x01") * 3),
        ]:
            self.assertEqual(self.grpc(gateway, method, body), self.grpc(etcd, method, body), body[:20])
        self.assertEqual(self.grpc(gateway, "KV/Range", message(b"\x0a\x01a")[:-1]), "13")
        self.assertEqual(self.grpc(gateway, "Maintenance/HashKV", message(b"")), "12")
        for text in "{", '{"compare":"*"}', '{"success":[{"request_txn":' * 5000, " " * (3 << 20):
            self.assertRaisesRegex(OSError, "400", fetch, gateway.port, "/v3/kv/txn", text)
        self.assertIn("permission denied", run(
            "curl", "-s", "-H", "Origin: null", "-d", '{"key":"YQ=="}', f"{gateway.url}/v3/kv/put").stdout)
        for garbage in b"\xff" * 99, PREFACE + b"\xff" * 99, PREFACE + frame(1, 4, 1, b"\xff" * 9):
            with socket.create_connection(("127.0.0.1", gateway.port), 120) as peer:
                peer.sendall(garbage)
                peer.makefile("rb").read()
        with socket.create_connection(("127.0.0.1", gateway.port), 120) as peer:
            # The headers of a call come again as its trailers. The second call has no path.
            block = get_frames(1)[9:-17]
            peer.sendall(PREFACE + frame(1, 4, 1, block) + frame(1, 5, 1, block)
                         + frame(1, 5, 3, block.replace(b":path", b":none")) + b"\xff" * 99)
            peer.makefile("rb").read()
        self.assertEqual(gateway.revision(), 1)
        eventually("all memory is free", lambda: metric(gateway, "buffered_bytes") == 0)

    def test_slow_readers_hold_bounded_memory_and_miss_nothing(self) -> None:
        gateway = Gateway(self).ready()
        watch = http.client.HTTPConnection("127.0.0.1", gateway.port, timeout=120)
        self.addCleanup(watch.close)
        watch.request("POST", "/v3/watch", json.dumps({"create_request": {"key": encoded(b"a")}}))
        lines = watch.getresponse()
        put = message(b"\x0a\x01a\x12\x80\x80\x40" + bytes(1 << 20))
        for _ in range(12):
            self.assertEqual(self.grpc(gateway, "KV/Put", put), "0")
        self.assertLess(metric(gateway, "buffered_bytes"), 3 << 20)
        with socket.create_connection(("127.0.0.1", gateway.port)) as deaf:
            settings_accepted = frame(4, 1, 0, b"")
            deaf.sendall(PREFACE + settings_accepted + b"".join(get_frames(stream) for stream in range(1, 4000, 2)))
            eventually("the reader of 2 GiB is closed", lambda: metric(gateway, "shed_total") == 1)
        seen: list[int] = []
        while len(seen) < 12:
            seen += [int(event["kv"]["version"]) for event in json.loads(lines.readline())["result"].get("events", [])]
        self.assertEqual(seen, list(range(1, 13)))
        lines.close()
        watch.close()
        eventually("the watch is forgotten", lambda: metric(gateway, "watches") == 0)

    def test_access_rules_hold_behind_a_standby_and_after_a_handover(self) -> None:
        certs = self.folder / "cluster/certs"
        self.tenon("keyspace", "create", "etcd", "--split-above", "never")
        for name, prefix, hosts in ("gateway", "", ["--host", "127.0.0.1"]), ("app", "/app/", []):
            self.tenon("cert", "client", name, "--ca", certs, *hosts)
            self.tenon("access", "role", "create", name, "--allow", f"etcd:{prefix} read,write,export")
            self.tenon("access", "grant", name, name)
        token = self.tenon("access", "token", "create", "app").strip()
        first, second = (Gateway(self, "--certs", certs / "gateway").ready() for _ in range(2))
        anybody = ["etcdctl", "--endpoints", f"https://{second.address}", "--cacert", certs / "app/ca.pem",
                   "--dial-timeout", "60s", "--command-timeout", "60s"]
        app = [*anybody, "--cert", certs / "app/client.pem", "--key", certs / "app/client.key"]
        run(*app, "put", "/app/a", "1")
        self.assertIn("permission denied", run(*app, "put", "/other", "1", status=1).stderr)
        self.assertIn("user name is empty", run(*anybody, "get", "/app/a", status=1).stderr)
        self.assertIn("authentication failed", run(*anybody, "--user", "app:x", "get", "a", status=None).stderr)
        self.assertEqual(run(*anybody, "--user", f"app:{token}", "get", "--prefix", "/app/").stdout, "/app/a\n1\n")
        self.assertIn("etcdserver", run(
            "curl", "-s", "--cacert", certs / "app/ca.pem", f"https://{second.address}/version").stdout)
        eventually("both are members", lambda: sum(
            line.split(", ")[4].startswith("https://") for line in run(*app, "member", "list").stdout.splitlines()) == 2)
        eventually("the login is recorded", lambda: "gateway login" in self.tenon("audit", "list", "--principal", "app"))

        watcher = Process(self, *app, "watch", "--rev", "1", "/app/a")
        eventually("the watch runs", watcher.output)
        first.process.terminate()
        self.assertEqual(first.process.wait(), 0)
        active([second])
        run(*app, "put", "/app/a", "later")
        eventually("the watch continues", lambda: "later" in watcher.output())
        self.tenon("cert", "revoke", "app")
        eventually("the watch ends", lambda: watcher.process.poll() is not None)
        self.assertIn("permission denied", run(*app, "get", "/app/a", status=1).stderr)

        for flags, remedy in ([], "--host"), (["--plaintext", "--keyspace", "default"], "--split-above never"):
            refusal = run(GATEWAY, "serve", "--listen", "127.0.0.1:0", *flags, env=self.environment, status=1)
            self.assertIn(remedy, refusal.stderr)
