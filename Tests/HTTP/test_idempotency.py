"""Idempotency keys that are used for two different writes."""

import json
from typing import Any

from cluster import ClusterTest, uuid7
from commands import PATIENCE


def payment(amount: int, *keys: str) -> dict[str, Any]:
    return {"op": "txn", "then": [{"op": "add", "key": key, "amount": amount} for key in keys]}


class Idempotency(ClusterTest):
    def op(self, request: dict[str, Any], key: str, node: str = "n1") -> Any:
        headers = {"Content-Type": "application/json", "Idempotency-Key": key}
        return self.ask("POST", "/v1/op", json.dumps(request | {"timeoutMs": PATIENCE * 1000}), headers, node=node)

    def check_refused(self, answer: Any) -> None:
        self.assertEqual((answer.status, answer.json["outcome"]), (422, "notApplied"), answer.json)
        self.assertIn("new Idempotency-Key", answer.json["message"])

    def test_each_part_of_a_write_is_compared(self) -> None:
        put, add = {"op": "put", "key": "a", "value": "1"}, {"op": "add", "key": "a", "amount": 1}
        writes = [
            put, put | {"value": "2"}, put | {"key": "b"}, put | {"if": {"value": "1"}}, put | {"expiresInMs": 9},
            add, add | {"amount": 2}, add | {"min": 0}, payment(1, "a"), payment(2, "a"),
            {"op": "delete", "key": "a"}, {"op": "deleteRange", "prefix": "a"}, {"op": "deleteRange", "prefix": "b"},
        ]
        for place, first in enumerate(writes):
            key = uuid7()
            answer = self.op(first, key)
            self.assertIn(answer.status, (200, 412))
            self.check_refused(self.op(writes[place - 1], key, "n2"))
            self.assertEqual(self.op(first, key, "n3").json.get("version"), answer.json.get("version"))

    def test_the_spelling_of_a_write_is_not_compared(self) -> None:
        key = uuid7()
        path, headers = "/v1/kv/default/c", {"Idempotency-Key": key}
        version = self.ask("PUT", path, "1", headers).json["version"]
        repeated = self.op({"id": 7, "value64": "MQ==", "keyspace": "default", "key": "c", "op": "put"}, key)
        self.assertEqual((repeated.json["id"], repeated.json["version"]), (7, version))
        self.check_refused(self.ask("PUT", path, "2", headers))
        self.check_refused(self.ask("PUT", path, "1", headers | {"If-Match": "*"}))
        self.check_refused(self.ask("DELETE", path, None, headers))
        self.check_refused(self.ask("POST", f"/v1/lock/default/c?timeoutMs={PATIENCE * 1000}", None, headers))
        self.assertEqual(self.ask("GET", path, None, headers).body, b"1")

    def test_a_payment_over_tablets_is_compared_after_a_failover(self) -> None:
        for border in "m", "x":
            self.cluster.tenon("tablet", "split", "default", "--at", border)
        key, leader = uuid7(), self.cluster.leader()
        version = self.op(payment(10, "k", "n"), key).json["version"]
        self.cluster.control("kill", leader)
        self.addCleanup(self.cluster.restart, leader)
        node = self.cluster.other_than(leader)
        # An attempt that meets the failover can lose its answer, and then cannot tell its outcome.
        self.assertIn(self.op(payment(99, "k", "n"), key, node).status, (409, 422))
        for other in payment(99, "k"), payment(10, "n", "z"):
            self.assertIn("another write", self.op(other, key, node).json["message"])
        self.assertEqual(self.op(payment(10, "k", "n"), key, node).json["version"], version)
        items = self.op({"op": "getMany", "keys": ["k", "n", "z"]}, key, node).json["items"]
        self.assertEqual([item.get("value") for item in items], ["10", "10", None])
