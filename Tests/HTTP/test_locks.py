"""Locks over HTTP."""

import concurrent.futures
import json
import re
import socket
import subprocess
from typing import Any

from cluster import TENON, ClusterTest, uuid7
from commands import PATIENCE, eventually

LONG = f"leaseMs={PATIENCE * 5000}"
WAIT = f"{LONG}&waitMs={PATIENCE * 1000}"


class Locks(ClusterTest):
    def lock(self, method: str, name: str, query: str = LONG, key: str = "", **options: str) -> Any:
        path = f"/v1/lock/default/{name}?timeoutMs={PATIENCE * 1000}&{query}"
        return self.ask(method, path, None, {"Idempotency-Key": key} if key else {}, **options)

    def test_only_the_holder_renews_releases_and_writes(self) -> None:
        def writes(lock: Any) -> bool:
            request = {"op": "txn", "if": [{"key": "a", "value": lock["holder"]}],
                       "then": [{"op": "put", "key": "report", "value": "1"}], "timeoutMs": PATIENCE * 1000}
            return self.ask("POST", "/v1/op", json.dumps(request), {"Content-Type": "application/json"}).json["succeeded"]

        first = self.lock("POST", "a").json
        self.assertEqual([self.lock("POST", "a", query).status for query in ("", "waitMs=50")], [423, 423])
        self.assertEqual(self.lock("PUT", "a", f"holder={first['holder']}").status, 422)
        self.assertEqual(self.lock("PUT", "a", f"holder={first['holder']}&leaseMs=1000", node="n2").status, 200)
        second = self.lock("POST", "a", WAIT, node="n3").json
        self.assertGreater(int(second["token"]), int(first["token"]))
        for method in "PUT", "DELETE":
            late = self.lock(method, "a", f"holder={first['holder']}")
            self.assertEqual((late.status, late.json["error"]), (412, "lockLost"))
        self.assertEqual((writes(first), writes(second)), (False, True))
        key = uuid7()
        for _ in range(2):
            self.assertEqual(self.lock("DELETE", "a", f"holder={second['holder']}", key).status, 200)
        self.assertEqual(self.lock("POST", "a").status, 200)

    def test_a_repeated_request_gets_the_same_lock_even_after_a_wait_and_a_failover(self) -> None:
        other, key = self.lock("POST", "b").json, uuid7()
        self.assertEqual(self.lock("POST", "b", key=key).status, 423)
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            answers = pool.map(lambda node: self.lock("POST", "b", WAIT, key, node=node).json, self.cluster.origins)
            self.lock("DELETE", "b", f"holder={other['holder']}")
            [(holder, token)] = {(answer["holder"], answer["token"]) for answer in answers}
        leader = self.cluster.leader()
        self.cluster.control("kill", leader)
        self.addCleanup(self.cluster.restart, leader)
        node = self.cluster.other_than(leader)
        again = self.lock("POST", "b", key=key, node=node).json
        self.assertEqual((again["holder"], again["token"]), (holder, token))
        self.lock("DELETE", "b", f"holder={holder}", node=node)
        self.assertEqual(self.lock("POST", "b", WAIT, key, node=node).json["error"], "lockLost")
        self.assertEqual(self.ask("GET", "/v1/kv/default/b", node=node).status, 404)

    def test_a_repeated_request_does_not_line_up_behind_the_waiters_for_its_own_lock(self) -> None:
        other, key = self.lock("POST", "own").json, uuid7()
        self.assertEqual(self.lock("POST", "own", key=key).status, 423)
        self.lock("DELETE", "own", f"holder={other['holder']}")
        holder = self.lock("POST", "own", WAIT, key).json["holder"]
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            rival = pool.submit(self.lock, "POST", "own", f"{LONG}&waitMs=300000")
            # During this wait, the rival begins its own.
            self.assertEqual(self.lock("POST", "own", "waitMs=500").status, 423)
            try:
                self.assertEqual(self.lock("POST", "own", f"{LONG}&waitMs=300000", key).json["holder"], holder)
            finally:
                self.lock("DELETE", "own", f"holder={holder}")
            self.assertEqual(rival.result().status, 200)

    def test_a_handover_costs_few_writes_with_many_waiters(self) -> None:
        def writes() -> float:
            texts = (self.ask("GET", "/metrics", node=node).body.decode() for node in self.cluster.origins)
            series = re.findall(r"^tenon_requests_total{(.*)} (\S+)", "\n".join(texts), re.MULTILINE)
            return sum(float(count) for labels, count in series if '"default"' in labels and re.search("put|txn", labels))

        def take_turn(_: int) -> int:
            return self.lock("DELETE", "busy", f"holder={self.lock('POST', 'busy', WAIT).json['holder']}").status

        count, first, before = 40, self.lock("POST", "busy").json, writes()
        with concurrent.futures.ThreadPoolExecutor(count) as pool:
            statuses = pool.map(take_turn, range(count))
            eventually(lambda: writes() - before >= count, what="each waiter has tried once")
            self.lock("DELETE", "busy", f"holder={first['holder']}")
            self.assertEqual(list(statuses), [200] * count)
        # The metrics can lag behind the answers.
        eventually(lambda: writes() - before >= 2 * count, what="the metrics count the handovers")
        self.assertLess(writes() - before, 8 * count)

    def test_the_swift_client_and_http_exclude_each_other(self) -> None:
        def job(*options: str) -> subprocess.Popen[str]:
            return subprocess.Popen(
                [TENON, "lock", "c", "--lease", f"{PATIENCE}s", *options, "--", "sh", "-c", "echo $TENON_LOCK_TOKEN; cat"],
                env=self.cluster.environment, text=True,
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)

        with job() as swift:
            token = int(swift.stdout.readline())
            self.assertEqual(self.lock("POST", "c").status, 423)
        self.assertGreater(int(self.lock("POST", "c", WAIT).json["token"]), token)
        self.assertIn("holds the lock", job("--wait", "10ms").communicate()[1])

    def test_a_client_that_leaves_ends_its_wait(self) -> None:
        self.lock("POST", "d")
        with socket.create_connection(self.cluster.address("n1"), timeout=PATIENCE) as client:
            client.sendall(
                f"POST /v1/lock/default/d?waitMs=300000 HTTP/1.1\r\nAuthorization: Bearer {self.cluster.admin}\r\n\r\n".encode())
            client.shutdown(socket.SHUT_WR)
            self.assertEqual(client.recv(1), b"")

    def test_wrong_requests_take_no_lock(self) -> None:
        for method, query in ("POST", "leaseMs=999"), ("POST", "waitMs=-1"), ("POST", "holder=me"), ("DELETE", ""):
            self.assertEqual(self.lock(method, "e", query).status, 400, query)
        self.assertEqual(self.lock("POST", "e", token=self.cluster.monitor).status, 403)
        key, token = uuid7(), self.cluster.token("second", "all-data")
        self.assertEqual(self.lock("POST", "e", key=key).status, 200)
        eventually(lambda: self.lock("POST", "e", key=key, token=token).status == 423)
