"""Reads and writes over HTTP."""

import concurrent.futures
import json
import os
import re
import socket
import subprocess

from cluster import ROOT, ClusterTest, uuid7
from commands import PATIENCE, eventually

KEYS = "/v1/kv/default"


class Keys(ClusterTest):
    def op(self, request, headers=(), **options):
        headers = {"Content-Type": "application/json"} | dict(headers)
        return self.ask("POST", "/v1/op", json.dumps(request | {"timeoutMs": PATIENCE * 1000}), headers, **options)

    def test_any_bytes_return_from_any_node(self):
        value, path = os.urandom(4 << 20), f"{KEYS}/a//../%FF"
        written = self.ask("PUT", path, value)
        for node in self.cluster.origins:
            read = self.ask("GET", path, node=node)
            self.assertEqual((read.body, read.headers["ETag"]), (value, written.headers["ETag"]))
            self.assertEqual(read.headers["Cache-Control"], "no-store")
        self.assertEqual(self.ask("PUT", path, value + b"1").status, 413)
        self.assertTrue(self.ask("DELETE", path).json["found"])
        self.assertEqual(self.ask("GET", path).json["error"], "notFound")

    def test_each_request_of_a_batch_gets_its_own_answer(self) -> None:
        clients = [self.enterContext(socket.create_connection(self.cluster.address("n1"), PATIENCE)) for _ in range(150)]
        for number, client in enumerate(clients):
            token = self.cluster.admin if number % 5 else self.cluster.monitor
            head = f"{KEYS}/batch/{number}?timeoutMs={PATIENCE * 1000} HTTP/1.1\r\nAuthorization: Bearer {token}\r\n"
            client.sendall(f"PUT {head}Content-Length: 3\r\n\r\n{number:03}GET {head}Connection: close\r\n\r\n".encode())
        for number, client in enumerate(clients):
            with client.makefile("rb") as answers:
                self.assertRegex(answers.read().decode(), f"\r\n{number:03}$" if number % 5 else '"denied".*$')

    def test_a_quota_refuses_with_507_and_429(self) -> None:
        self.cluster.tenon("keyspace", "create", "tenant", "--max-bytes", "64KiB")
        path = "/v1/kv/tenant/a"
        eventually(lambda: self.ask("PUT", path, os.urandom(128 << 10)).status == 507)
        self.assertEqual(self.ask("PUT", path, "1").json["error"], "quotaExceeded")
        self.assertEqual(self.ask("GET", path).status, 200)
        self.assertIn(b'tenon_quota_limit_bytes{keyspace="tenant"} 65536', self.ask("GET", "/metrics").body)
        self.cluster.tenon("keyspace", "alter", "tenant", "--max-bytes", "none", "--max-rate", "1")
        eventually(lambda: self.ask("PUT", path, "1").status == 200)
        refused = eventually(lambda: (answer := self.ask("GET", f"{path}?timeoutMs=300")).status == 429 and answer)
        self.assertEqual((refused.json["error"], refused.headers["Retry-After"]), ("overloaded", "1"))
        self.assertIn("--max-rate", refused.json["message"])

    def test_conditions_and_old_versions(self):
        path = f"{KEYS}/conditional"
        first = self.ask("PUT", path, "1", {"If-None-Match": "*"}).headers["ETag"]
        self.assertEqual(self.ask("PUT", path, "x", {"If-None-Match": "*"}).status, 412)
        self.assertEqual(self.ask("GET", path, None, {"If-None-Match": first}).status, 304)
        self.assertEqual(self.ask("PUT", path, "2", {"If-Match": first}).status, 200)
        self.assertEqual(self.ask("DELETE", path, None, {"If-Match": first}).json["value"], "2")
        self.assertEqual(self.ask("GET", f"{path}?at={first[1:-1]}").body, b"1")
        eventually(lambda: self.ask("GET", f"{path}?staleMs=2000", node="n3").body == b"2")

    def test_if_match_with_a_star_needs_any_value(self):
        path, star = f"{KEYS}/star", {"If-Match": "*"}
        steps = [("PUT", "1", star), ("DELETE", None, star), ("PUT", "2"), ("PUT", "3", star), ("DELETE", None, star)]
        self.assertEqual([self.ask(method, path, *rest).status for method, *rest in steps], [412, 412, 200, 200, 200])

    def test_a_transaction_deletes_a_range_over_tablets_once(self):
        self.cluster.tenon("tablet", "split", "default", "--at", "v2")
        fill = {"op": "txn", "then": [{"op": "put", "key": key, "value": "1"} for key in ("v1", "v3")]}
        request = {"op": "txn", "then": [{"op": "deleteRange", "from": "v1", "to": "v4"}]}
        headers = {"Idempotency-Key": uuid7()}
        for status in 404, 200:
            self.assertEqual([self.op(fill).status, self.op(request, headers).status], [200, 200])
            self.assertEqual([self.ask("GET", f"{KEYS}/{key}").status for key in ("v1", "v3")], [status, status])

    def test_a_transaction_that_can_never_run_has_a_known_outcome(self):
        self.cluster.tenon("keyspace", "create", "wide")
        steps = [{"op": "deleteRange", "prefix": "w1"}, {"op": "delete", "key": "w3"}]
        request = {"op": "txn", "keyspace": "wide", "then": steps}
        earlier = {"Idempotency-Key": uuid7()}
        for border in range(32):
            self.cluster.tenon("tablet", "split", "wide", "--at", f"w1{border:02}")
            if border == 0:
                self.assertEqual(self.op(request, earlier, node="n2").status, 200)
        for headers in {}, {"Idempotency-Key": uuid7()}:
            answer = self.op(request, headers)
            self.assertEqual((answer.status, answer.json["outcome"]), (422, "notApplied"))
        repeated = self.op(request, earlier)
        self.assertEqual((repeated.status, repeated.json["outcome"]), (409, "unknown"))

    def test_a_scan_has_pages(self):
        puts = [{"op": "put", "key": f"scan/{number}", "value": "v"} for number in range(5)]
        self.assertTrue(self.op({"op": "txn", "if": [], "then": puts}).json["succeeded"])
        path = f"{KEYS}?prefix=scan/&limit=3"
        first = self.ask("GET", path).json
        page = first["page"].replace("+", "%2B")
        rest = self.ask("GET", f"{path}&page={page}", node="n2").json
        keys = [item["key"] for item in first["items"] + rest["items"]]
        self.assertEqual((keys, rest.get("page")), ([put["key"] for put in puts], None))

    def test_the_leader_checks_the_rights_of_the_token(self):
        self.cluster.tenon("access", "role", "create", "mine", "--allow", "default:mine/ read,write")
        token = self.cluster.token("narrow", "mine")
        self.assertEqual(self.ask("PUT", f"{KEYS}/mine/1", "1", token=token).status, 200)
        for path, holder, status in [
            (f"{KEYS}/yours", token, 403), (f"{KEYS}?prefix=mine/", token, 403),
            ("/metrics", token, 403), (f"{KEYS}/mine/1", self.cluster.monitor, 403),
            (f"{KEYS}/mine/1", "", 401), ("/v1/overview", "", 401), ("/metrics", "wrong", 401),
        ]:
            self.assertEqual(self.ask("GET", path, token=holder).status, status, path)
        self.cluster.tenon("access", "token", "revoke", "narrow")
        self.assertIn(self.ask("GET", f"{KEYS}/mine/1", token=token).status, (401, 403))
        eventually(lambda: re.search("narrow .* HTTP at node/1", self.cluster.tenon("audit", "list", "--denied")))

    def test_a_write_whose_answer_was_lost_runs_once_even_after_a_failover(self):
        path, key, leader = f"{KEYS}/once", uuid7(), self.cluster.leader()
        with socket.create_connection(self.cluster.address(leader)) as lost:
            lost.sendall(
                f"PUT {path} HTTP/1.1\r\nAuthorization: Bearer {self.cluster.admin}\r\n"
                f"Idempotency-Key: {key}\r\nContent-Length: 3\r\n\r\nold".encode())
        version = eventually(lambda: self.ask("GET", path).headers["ETag"])
        self.ask("PUT", path, "new")
        self.cluster.control("kill", leader)
        self.addCleanup(self.cluster.restart, leader)
        node = self.cluster.other_than(leader)
        repeated = self.ask("PUT", path, "old", {"Idempotency-Key": key}, node=node)
        self.assertEqual(repeated.headers["ETag"], version)
        self.assertEqual(self.ask("GET", path, node=node).body, b"new")

    def test_concurrent_repetitions_get_the_same_outcome(self):
        request = {"op": "put", "key": "race", "value": "1", "if": {"absent": True}}
        headers = {"Idempotency-Key": uuid7()}
        with concurrent.futures.ThreadPoolExecutor(12) as pool:
            answers = list(pool.map(
                lambda node: self.op(request, headers, node=node), list(self.cluster.origins) * 4))
        self.assertEqual({(answer.status, answer.json["version"]) for answer in answers},
                         {(200, answers[0].json["version"])})
        self.assertEqual(self.op(request).status, 412)

    def test_a_transaction_that_is_repeated_after_a_split_runs_once(self):
        request = {"op": "txn", "then": [{"op": "add", "key": key, "amount": 1} for key in ("x1", "x3")]}
        for border in ("x2", "x25"):
            headers = {"Idempotency-Key": uuid7()}
            first = self.op(request, headers)
            self.cluster.tenon("tablet", "split", "default", "--at", border)
            repeated = self.op(request, headers)
            self.assertEqual((repeated.status, repeated.json["version"]), (200, first.json["version"]))
            self.assertEqual([result["value"] for result in repeated.json["results"]],
                             [result["value"] for result in first.json["results"]])
        self.assertEqual(self.op({"op": "get", "key": "x3"}).json["value"], "2")

    def test_a_key_from_the_future_or_the_past_writes_nothing(self):
        for seconds, status in (3600, 422), (-3600, 409):
            headers = {"Idempotency-Key": uuid7(seconds)}
            self.assertEqual(self.ask("PUT", f"{KEYS}/never", "1", headers).status, status)
        self.assertEqual(self.ask("GET", f"{KEYS}/never").status, 404)

    def test_without_a_majority_the_status_tells_the_outcome(self):
        path = f"{KEYS}/doubt"
        self.addCleanup(self.cluster.heal)
        # On a slow machine, the leader can resign or the timeout can end before the write arrives.
        for milliseconds in (300 << doublings for doublings in range(8)):
            self.cluster.heal()
            leader = self.cluster.leader()
            self.assertEqual(self.ask("PUT", path, "1", node=leader).status, 200)
            self.cluster.tenon("drill", "inject", "disk", "--node", "all", "--hang", "--log-only")
            written = self.ask("PUT", f"{path}?timeoutMs={milliseconds}", "2", node=leader)
            if written.json["outcome"] != "notApplied":
                break
            self.cluster.heal()
            self.assertEqual(self.ask("GET", path).body, b"1")
        self.assertEqual((written.status, written.json["outcome"]), (504, "unknown"))
        self.assertEqual(self.ask("GET", "/health/live", node=leader, token="").status, 200)

    def test_the_example_in_the_reference_works(self):
        example = re.search(r"```js\n(.*?)```", (ROOT / "Docs/Reference/HTTP.md").read_text(), re.S)[1]
        environment = os.environ | {"TENON_URL": self.cluster.origins["n2"], "TENON_TOKEN": self.cluster.admin}
        output = subprocess.check_output(["node", "--input-type=module"], input=example, env=environment, text=True)
        self.assertEqual(output, "true\n")
