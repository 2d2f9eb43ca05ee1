"""Scanned ranges, snapshots, pages, appends and explanations, over HTTP and in `tenon pipe`."""

import concurrent.futures
import json
from typing import Any

from cluster import ClusterTest, uuid7
from commands import PATIENCE, run

HOUR_MS = 3_600_000


def put(key: str, value: str = "1") -> dict[str, str]:
    return {"op": "put", "key": key, "value": value}


class Operations(ClusterTest):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        for border in "card/5", "page/c", "page/cc", "t":
            cls.cluster.tenon("tablet", "split", "default", "--at", border)

    def post(self, uuid: str = "", node: str = "n1", **request: object) -> Any:
        headers = {"Content-Type": "application/json"} | ({"Idempotency-Key": uuid} if uuid else {})
        body = json.dumps(request | {"timeoutMs": PATIENCE * 1000})
        return self.ask("POST", "/v1/op", body, headers, node=node)

    def op(self, **request: Any) -> Any:
        answer = self.post(**request)
        self.assertEqual(answer.status, 200, answer.json)
        return answer.json

    def pipe(self, **request: object) -> Any:
        command = self.cluster.command("pipe", "--timeout", f"{PATIENCE}s")
        return json.loads(run(*command, env=self.cluster.environment, input=json.dumps(request)).stdout)

    def values(self, prefix: str, **options: object) -> list[str]:
        return [item["value"] for item in self.op(op="page", prefix=prefix, **options)["items"]]

    def test_a_scanned_range_keeps_a_rule_over_all_its_keys(self) -> None:
        def add_card(number: int) -> None:
            while len(cards := self.op(op="page", prefix="card/")["items"]) < 3:
                seen = {"if": [{"key": card["key"], "version": card["version"]} for card in cards]}
                ranges = [{"prefix": "card/"}, {"from": "card/1", "to": "card/2"}]
                if self.op(op="txn", scanned=ranges, then=[put(f"card/{number}")], **seen)["succeeded"]:
                    return

        with concurrent.futures.ThreadPoolExecutor(10) as pool:
            list(pool.map(add_card, range(10)))
        self.assertEqual(len(self.values("card/")), 3)
        self.assertEqual(self.post(op="txn", scanned=[{"from": "b", "to": "a"}]).status, 422)

    def test_pages_are_full_across_borders(self) -> None:
        self.op(op="txn", then=[put(f"page/{name}", name) for name in "abdefg"])
        for reverse, expected in (False, ["abd", "efg"]), (True, ["gfe", "dba"]):
            first = self.op(op="page", prefix="page/", limit=3, reverse=reverse)
            last = self.op(op="page", prefix="page/", limit=3, reverse=reverse, after=first["next"])
            self.assertEqual(["".join(item["value"] for item in page["items"]) for page in (first, last)], expected)
            self.assertNotIn("next", last)
        for cursor in first["next"], "*":
            self.assertEqual(self.post(op="page", prefix="other/", after=cursor).status, 422)

    def test_a_page_of_large_values_ends_early_and_misses_none(self) -> None:
        names = [f"large/{number}" for number in range(7)]
        for name in names:
            self.ask("PUT", f"/v1/kv/default/{name}", b"x" * (3 << 20))
        pages = [self.op(op="page", prefix="large/")]
        while "next" in pages[-1]:
            pages.append(self.op(op="page", prefix="large/", after=pages[-1]["next"]))
        self.assertEqual([[item["key"] for item in page["items"]] for page in pages], [names[:3], names[3:6], names[6:]])

    def test_a_snapshot_has_all_earlier_writes_and_no_later_ones(self) -> None:
        for key in "a", "z":
            self.op(**put(key, "old"))
        version = self.op(op="snapshot", of=[{"prefix": "z"}, {"prefix": "a"}])["version"]
        self.op(op="txn", then=[put("a", "new"), put("z2", "new")])
        self.assertEqual(self.values("a", at=version) + self.values("z", at=version), ["old", "old"])
        self.assertEqual(self.values("z", at=self.pipe(op="snapshot", of=[])["version"]), ["old", "new"])

    def test_repeated_appends_run_once_and_keep_their_order(self) -> None:
        for number in range(5):
            key = uuid7()
            steps = [{"op": "append", "prefix": prefix, "value": f"{number}{part}"}
                     for prefix, part in (("entry/", "a"), ("entry/", "b"), ("trail/", ""))]
            self.assertEqual(len({self.op(uuid=key, node=node, op="txn", then=steps)["version"] for node in self.cluster.origins}), 1)
        self.assertEqual(self.values("entry/"), [f"{number}{part}" for number in range(5) for part in "ab"])
        self.assertEqual(self.values("trail/"), list("01234"))

    def test_a_failure_names_its_cause(self) -> None:
        def cause(**request: object) -> tuple[str, str, str]:
            failed = self.op(op="txn", explain=True, **request)["failed"]
            return failed["by"], failed.get("key"), failed.get("value")

        self.op(op="txn", then=[put("balance", "5"), put("total", "6")])
        steps = [{"op": "adjust", "key": key, "amount": 4, "max": 9} for key in ("balance", "total")]
        self.assertEqual(cause(then=steps), ("addition", "total", "6"))
        self.assertEqual(cause(then=steps, **{"if": [{"key": "balance", "absent": True}]}), ("condition", "balance", "5"))
        self.assertEqual(cause(then=steps[:1], scanned=[{"prefix": "tot"}]), ("range", None, None))
        self.assertNotIn("failed", self.op(op="txn", explain=True, then=steps[:1]))
        self.assertEqual(self.post(op="txn", explain=True, **{"else": steps}).status, 400)

    def test_a_failed_step_fails_its_transaction_unless_it_may_be_skipped(self) -> None:
        for name, send in ("http", self.op), ("pipe", self.pipe):
            debit, credit = put(f"debit/{name}"), put(f"transfer/{name}")
            answer = send(op="txn", explain=True, then=[credit, debit | {"if": {"value": "50"}}])
            self.assertEqual((answer["succeeded"], answer["failed"]["key"]), (False, debit["key"]))
            self.assertEqual(self.values(credit["key"]), [])
            self.assertTrue(send(op="txn", then=[credit, debit | {"skipUnless": {"value": "50"}}])["succeeded"])
            self.assertEqual((self.values(debit["key"]), self.values(credit["key"])), ([], ["1"]))

    def test_an_open_range_is_deleted_only_with_the_word_all(self) -> None:
        self.op(**put("~last"))
        deletions: list[dict[str, Any]] = [{"op": "deleteRange"} | keys for keys in ({}, {"prefix": ""}, {"from": "~"})]
        for deletion in deletions:
            self.assertEqual([self.post(**deletion).status, self.post(op="txn", then=[deletion]).status], [422, 422])
        self.assertEqual(self.values("~"), ["1"])
        self.op(**deletions[-1], all=True)
        self.assertEqual(self.values("~"), [])

    def test_an_addition_restarts_a_ttl_only_on_request(self) -> None:
        def hours_left(**options: object) -> int:
            self.op(op="add", key="rate", amount=1, **options)
            return round(float(self.op(op="get", key="rate", lifetime=True)["expiresInMs"]) / HOUR_MS)

        self.assertEqual([hours_left(expiresInMs=5 * HOUR_MS), hours_left(), hours_left(expiresInMs=HOUR_MS)], [5, 5, 5])
        self.assertEqual(hours_left(expiresInMs=9 * HOUR_MS, keepLifetime=False), 9)

    def test_a_write_with_an_idempotency_key_runs_once_in_all_pipes(self) -> None:
        request = {"op": "add", "key": "counter", "amount": 1, "idempotencyKey": uuid7()}
        self.assertEqual([self.pipe(**request)["value"] for _ in range(2)], ["1", "1"])
        for change in {"amount": 2}, {"idempotencyKey": "1"}, {"idempotencyKey": uuid7(3600)}:
            self.assertEqual(self.pipe(**request | change)["error"], "invalid")
        self.assertEqual(self.post(**request).status, 400)

    def test_a_pipe_shares_its_locks_with_http(self) -> None:
        request = {"op": "lock", "key": "lock", "leaseMs": PATIENCE * 5000, "idempotencyKey": uuid7()}
        holder = self.pipe(**request)["holder"]
        self.assertEqual(self.pipe(**request)["holder"], holder)
        self.assertEqual(self.pipe(op="lock", key="lock")["error"], "conflict")
        self.assertEqual(self.ask("POST", "/v1/lock/default/lock").status, 423)
        self.assertTrue(self.pipe(op="renew", key="lock", holder=holder, leaseMs=PATIENCE * 5000)["ok"])
        self.assertTrue(self.pipe(op="unlock", key="lock", holder=holder)["ok"])
        self.assertEqual(self.pipe(op="renew", key="lock", holder=holder)["error"], "lockLost")
