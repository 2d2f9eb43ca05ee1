"""Clients barely notice a handover, and health checks tell the truth."""

import contextlib
import os
import socket
import subprocess
import time

from commands import PATIENCE, free_port
from frames import (
    DATA,
    GOAWAY,
    HEADERS,
    PREFACE,
    RESET,
    SETTINGS,
    call_head,
    frame,
    message,
    read_frames,
)
from servers import ClusterTest, Etcd, Gateway, Process, active, eventually, fetch, run


def health(port: int) -> str:
    try:
        return str(fetch(port, "/readyz"))
    except OSError as error:
        return str(error)


class Handover(ClusterTest):
    def compare(self, seed: int, restarts: int) -> None:
        etcd = Etcd(self)
        gateways = [Gateway(self, "--plaintext", "--keyspace", f"seed{seed}").ready() for _ in range(2)]
        words = ["judge", "handovers", str(seed), str(restarts), *(each.address for each in [etcd.ready(), *gateways])]
        judge = self.enterContext(subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        self.addCleanup(judge.kill)
        assert judge.stdout
        while (order := judge.stdout.readline()).startswith(("stop-", "kill-")):
            leader = active(gateways)
            victim = next(each for each in gateways if (each is leader) == ("active" in order))
            if "kill" in order:
                victim.kill()
            victim.process.terminate()
            print("begun", file=judge.stdin, flush=True)
            self.assertEqual(victim.process.wait(), -9 if "kill" in order else 0)
            active([each for each in gateways if each is not victim])
            victim.start()
            victim.ready()
        print(order + judge.stdout.read(), end="")
        self.assertEqual(judge.wait(), 0)
        for server in etcd, *gateways:
            server.kill()

    def test_random_calls_and_watches_agree_with_etcd_across_handovers(self) -> None:
        for seed in range(1, int(os.environ.get("SEEDS", "1")) + 1):
            self.compare(seed, 3 if seed == 1 else 9)

    def test_a_rolling_restart_fails_no_put_and_no_quiet_waiter(self) -> None:
        first, second = (Gateway(self, "--plaintext", "--history", "10s").ready() for _ in range(2))
        endpoints = f"{first.url},{second.url}"
        lock = "etcdctl", "--dial-timeout", "60s", "--endpoints", endpoints, "lock", "--ttl", "120", "door"
        holder = Process(self, *lock)
        eventually("the lock is held", holder.output)
        waiter = Process(self, *lock)
        eventually("the second client waits", lambda: "gateway_watches 1" in fetch(first.monitor, "/metrics"))
        judge = Process(self, "judge", "puts", first.address, second.address, stdin=subprocess.PIPE)
        wanted = first.revision() + 2
        eventually("the waiter's revision is compacted", lambda: "compacted" in run(
            "etcdctl", "--endpoints", first.url, "get", "a", "--rev", wanted, status=None).stderr)
        for gateway in second, first, second:
            gateway.process.terminate()
            self.assertEqual(gateway.process.wait(), 0)
            gateway.start()
            gateway.ready()
        judge.process.communicate(b"end\n")
        self.assertEqual(judge.process.returncode, 0, judge.output())
        self.assertNotIn("door/", waiter.output())
        holder.process.terminate()
        eventually("the waiter ends its wait", lambda: "door/" in waiter.output() or waiter.process.poll())
        self.assertIn("door/", waiter.output())

    def test_a_client_that_pauses_in_a_drain_learns_that_its_calls_have_not_run(self) -> None:
        gateway = Gateway(self).ready()
        put, key, refused = b"/etcdserverpb.KV/Put", message(b"\x0a\x01a"), (7).to_bytes(4, "big")
        peer = self.enterContext(socket.create_connection(("127.0.0.1", gateway.port), PATIENCE))
        arriving = read_frames(self.enterContext(peer.makefile("rb")))
        peer.sendall(PREFACE + frame(SETTINGS, 1, 0, b"") + call_head(1, put)
                     + call_head(3, b"/etcdserverpb.Watch/Watch") + frame(DATA, 0, 3, message(b"\x0a\x03\x0a\x01a")))
        any(kind == DATA for kind, _, _ in arriving)
        start = time.monotonic()
        gateway.process.terminate()
        # The client answers no ping. The watch ends when the executor has stopped.
        any(kind == HEADERS for kind, _, _ in arriving)
        with contextlib.suppress(ConnectionError):
            peer.sendall(frame(DATA, 1, 1, key) + call_head(5, put) + frame(DATA, 1, 5, key)
                         + call_head(7, b"/v3lockpb.Lock/Unlock") + frame(DATA, 1, 7, key))
        # On a slow machine, the connection can end before any of these frames.
        for kind, stream, body in arriving:
            if stream in (1, 5, 7):
                self.assertEqual((kind, body), (RESET, refused), f"stream {stream}")
            elif kind == GOAWAY:
                self.assertGreaterEqual(time.monotonic() - start, 7, "the client is cut off early")
        self.assertGreaterEqual(time.monotonic() - start, 7, "the connection is closed early")
        self.assertEqual(gateway.process.wait(), 0)
        gateway.start()
        self.assertEqual(gateway.ready().rows(), [])

    def test_readiness_needs_the_active_gateway_and_a_majority(self) -> None:
        first = Gateway(self, "--plaintext", "--advertise", f"127.0.0.1:{free_port()}").ready()
        second = Gateway(self)
        eventually("the standby names the fault", lambda: "--advertise" in health(second.monitor))
        for node in "n1", "n2":
            self.cluster.control("kill", node)
        eventually("the active gateway is not ready", lambda: ": 503" in health(first.port))
        eventually("the standby is not ready", lambda: ": 503" in health(second.port))
        self.assertIn("--advertise", second.output())
