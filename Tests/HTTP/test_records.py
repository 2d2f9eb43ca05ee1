"""Business keys, tables and queues, over HTTP and in `tenon pipe`."""

import base64
import concurrent.futures
import functools
import hashlib
import json
import queue
import subprocess
import time
import uuid
from collections.abc import Iterable
from typing import Any

import jsonschema
from cluster import ClusterTest, uuid7
from commands import PATIENCE, eventually
from document import DOCUMENT, JSON, closed

COMPONENTS = closed(DOCUMENT)["components"]
HOUR_MS = 3_600_000
STATUSES = {"denied": 403, "tooLarge": 413, "unavailable": 503} | dict.fromkeys(
    ["invalid", "keyReused", "malformedValue", "notUnique"], 422
)
IBAN = {"name": "iban", "fields": ["iban"], "unique": True}
OWNER = {"name": "owner", "fields": ["owner"]}


@functools.cache
def validator(schema: str) -> Any:
    return jsonschema.Draft202012Validator(COMPONENTS["schemas"][schema] | {"components": COMPONENTS})


def key64(*parts: str | int) -> str:
    """Returns the tuple key of texts and of numbers from 0 to 255."""

    def encoded(part: str | int) -> bytes:
        if isinstance(part, str):
            return b"\x02" + part.encode() + b"\0"
        return bytes([0x15, part] if part else [0x14])

    return base64.b64encode(b"".join(map(encoded, parts))).decode()


def key_of(part: JSON) -> str:
    """Returns the key of an item, a read or an error in base64."""
    return part.get("key64") or base64.b64encode(part["key"].encode()).decode()


def put(op: str = "put", **record: object) -> JSON:
    return {"op": op, "value": json.dumps(record)}


def ids(answer: JSON) -> list[Any]:
    return [json.loads(item["value"])["id"] for item in answer["items"]]


def messages(jobs: Iterable[JSON]) -> list[Any]:
    return [json.loads(job["message"]) for job in jobs]


class Requests(ClusterTest):
    """Sends requests over HTTP, and checks them and their answers against the OpenAPI file."""

    options = ("--nodes", 1)

    def setUp(self) -> None:
        self.name = self._testMethodName
        self.token = self.cluster.admin
        self.keyspace = "default"

    def exchange(self, request: JSON) -> Any:
        headers = {"Content-Type": "application/json"}
        if "idempotencyKey" in request:
            headers["Idempotency-Key"] = request.pop("idempotencyKey")
        validator("OpRequest").validate(request)
        answer = self.ask("POST", "/v1/op", json.dumps(request), headers, token=self.token)
        self.assertEqual(answer.status, 200 if answer.json["ok"] else STATUSES.get(answer.json["error"]), answer.json)
        return answer.json

    def send(self, op: str, **fields: object) -> Any:
        answer = self.exchange({"op": op, "keyspace": self.keyspace, "timeoutMs": PATIENCE * 1000} | fields)
        validator("Answer" if answer["ok"] else "Error").validate(answer)
        return answer

    def op(self, op: str, **fields: object) -> Any:
        answer = self.send(op, **fields)
        self.assertTrue(answer["ok"], answer)
        return answer

    def refused(self, error: str, op: str, **fields: object) -> Any:
        answer = self.send(op, **fields)
        self.assertEqual((answer.get("error"), answer.get("outcome")), (error, "notApplied"), answer)
        return answer

    def txn(self, *steps: JSON, **fields: object) -> bool:
        return self.op("txn", then=list(steps), **fields)["succeeded"]

    def table(self, *indexes: JSON, id: object = "id") -> JSON:
        return {"name": self.name, "id": id, "indexes": list(indexes)}

    def change(self, table: JSON, *changes: JSON, **fields: object) -> Any:
        return self.op("changeRecords", table=table, changes=list(changes), **fields)

    def find(self, table: JSON, index: str, value: object) -> list[Any]:
        return ids(self.op("find", table=table, index=index, **{"is": value}))

    def count(self, *prefix: str | int) -> int:
        """Returns the number of keys in a section of this test's table or queue."""
        return len(self.op("page", prefix64=key64(self.name, *prefix))["items"])

    def enqueue(self, *contents: object, **fields: object) -> None:
        steps = [{"op": "enqueue", "queue": self.name, "message": json.dumps(each)} | fields for each in contents]
        self.assertTrue(self.txn(*steps))

    def work(self, op: str, **fields: object) -> Any:
        return self.op(op, queue=self.name, **fields)

    def claim(self, **fields: object) -> list[Any]:
        return self.work("claim", **{"leaseMs": HOUR_MS} | fields)["jobs"]

    def next_job(self, **fields: object) -> Any:
        return eventually(lambda: self.claim(**fields), what="a job is ready")[0]


class Receipts(Requests):
    def receipt(self, request: str, **fields: object) -> JSON:
        return {"op": "receipt", "key": self.name, "request": request} | fields

    def test_rivals_under_one_business_key_pay_once(self) -> None:
        def pay(number: int) -> bool:
            return self.txn({"op": "adjust", "key": "paid", "amount": 10}, self.receipt("10", result=str(number)))

        self.assertFalse(self.op(**self.receipt("10"))["found"])
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            outcomes = list(pool.map(pay, range(8)))
        self.assertEqual(sum(outcomes), 1)
        self.assertEqual(self.op(**self.receipt("10"))["result"], str(outcomes.index(True)))
        self.assertEqual(self.op("get", key="paid")["value"], "10")
        failed = self.op("txn", then=[self.receipt("11", result="0")], explain=True)["failed"]
        self.assertEqual((failed["by"], failed["key"]), ("condition", self.name))

    def test_the_spelling_of_a_request_is_not_compared(self) -> None:
        some = str(uuid.UUID(int=0xABCDEF << 100))
        for number, spellings in enumerate([
            ['{"a":[1,2]}', ' {\n"a" : [ 1, 2 ] } '],
            ['"é/"', r'"\u00e9\/"'],
            ['{"a":{"b":1,"c":2},"d":3}', '{"d":3,"a":{"c":2,"b":1}}'],
            ['{"a":{}}', '{"a":{"b":null},"c":null}'],
            ["100", "100.00", "1e2", "1000E-1"], ["-0.5", "-5e-1", "-0.50"], ["0", "-0", "0.0e7"],
            [f'{{"{some}":"{some}"}}', f'{{"{some.upper()}":"{some.upper()}"}}'],
        ]):
            for first in spellings:
                key = f"spelling/{number}/{first}"
                self.assertTrue(self.txn(self.receipt(first, key=key, result='{"amount":1.10}')))
                for other in spellings:
                    self.assertEqual(self.op(**self.receipt(other, key=key))["result"], '{"amount":1.10}')

    def test_another_request_cannot_reuse_a_key(self) -> None:
        for first, other in [
            ("1", "10"), ("1", "-1"), ("1", '"1"'), ("0.1", "0.10000000000000000001"), (str(2**64), str(2**64 + 1)),
            ("[1,2]", "[2,1]"), ("[null]", "[]"), ('"a"', '"A"'), ('{"a":false}', "{}"),
        ]:
            key = f"reused/{first}/{other}"
            self.assertTrue(self.txn(self.receipt(first, key=key, result="null")))
            self.assertEqual(self.refused("keyReused", **self.receipt(other, key=key))["key"], key)
            self.assertEqual(self.op(**self.receipt(first, key=key))["result"], "null")

    def test_no_other_step_writes_the_key_of_a_receipt(self) -> None:
        receipt = self.receipt("1", result="1")
        for step in {"op": "put", "value": "mine"}, {"op": "adjust", "amount": 1}, {"op": "delete"}, receipt:
            for steps in [step | {"key": self.name}, receipt], [receipt, step | {"key": self.name}]:
                self.refused("invalid", "txn", then=steps)
        self.assertFalse(self.op("get", key=self.name)["found"])

    def test_a_decline_stays_after_the_money_has_arrived(self) -> None:
        payment = {"op": "adjust", "key": "poor", "amount": -10, "min": 0}, self.receipt("10", result="true")
        self.assertFalse(self.txn(*payment))
        self.assertTrue(self.txn(self.receipt("10", declined="poor")))
        self.op("put", key="poor", value="50")
        self.assertFalse(self.txn(*payment))
        stored = self.op(**self.receipt("10"))
        self.assertEqual((stored["found"], stored["declined"], stored.get("result")), (True, "poor", None))
        self.assertEqual(self.op("get", key="poor")["value"], "50")

    def test_a_receipt_with_only_the_digest_of_its_bytes_matches(self) -> None:
        request = '{"amount":1.50,"memo":null}'
        digest = base64.b64encode(hashlib.sha256(request.encode()).digest()).decode()
        self.op("put", key=self.name, value=f'{{"request":"{digest}","result":{{}}}}')
        self.assertEqual(self.op(**self.receipt(request))["result"], "{}")
        self.refused("keyReused", **self.receipt('{"amount":2}'))
        self.assertFalse(self.txn(self.receipt(request, result="1")))

    def test_a_plain_value_is_no_receipt_and_a_plain_text_is_no_request(self) -> None:
        self.op("put", key=self.name, value="paid")
        self.assertEqual(self.refused("malformedValue", **self.receipt("1"))["key"], self.name)
        self.refused("invalid", **self.receipt("paid"))
        self.refused("invalid", "txn", then=[self.receipt("1", result="paid")])
        self.refused("invalid", "txn", **{"else": [self.receipt("1", result="1")]})

    def test_a_fraction_is_no_lack_of_money(self) -> None:
        debit = {"key": "balance", "amount": -200, "min": 0}
        for balance, is_malformed in ("100", False), ("100.50", True):
            self.op("put", key="balance", value=balance)
            failed = self.op("txn", then=[{"op": "adjust"} | debit], explain=True)["failed"]
            self.assertEqual((failed["by"], failed["value"], "malformed" in failed), ("addition", balance, is_malformed))
        self.refused("malformedValue", "add", **debit)

    def test_a_default_ttl_refuses_records_and_messages_and_spares_receipts(self) -> None:
        self.keyspace = "fading"
        self.cluster.tenon("keyspace", "create", self.keyspace)
        self.cluster.tenon("keyspace", "lifetime", self.keyspace, "1h")
        eventually(lambda: "default lifetime" in self.send("claim", queue="q").get("message", ""))
        self.refused("invalid", "txn", then=[{"op": "enqueue", "queue": "q", "message": "1"}])
        for within in {}, {"within": {}}:
            self.refused("invalid", "changeRecords", table=self.table(), changes=[put(id=1)], **within)
        self.assertEqual(self.op("page")["items"], [])
        for key, lifetime, hours in ("a", {}, 876_600), ("b", {"expiresInMs": 5 * HOUR_MS}, 5):
            self.assertTrue(self.txn(self.receipt("1", key=key, result="1", **lifetime)))
            self.assertEqual(round(self.op("get", key=key, lifetime=True)["expiresInMs"] / HOUR_MS), hours)


class Tables(Requests):
    options = ("--nodes", 3)

    def pages(self, table: JSON, index: str, fields: JSON) -> list[Any]:
        """Returns the IDs of all pages of a search."""
        answer = self.op("find", table=table, index=index, **fields)
        found = ids(answer)
        while "next" in answer:
            answer = self.op("find", table=table, index=index, after=answer["next"], **fields)
            found += ids(answer)
        return found

    def build(self, table: JSON) -> None:
        answer = self.op("buildIndexes", table=table)
        while "next" in answer:
            answer = self.op("buildIndexes", table=table, after=answer["next"])

    def record(self, id: object, **fields: object) -> Any:
        return json.loads(self.op("getRecord", table=self.table(), record=id, **fields).get("value", "null"))

    def collect(self, within: JSON, op: str, **fields: object) -> Any:
        """Continues a transaction, and adds the parts of the answer to `within`."""
        answer = self.op(op, within=within, **fields)
        within["scanned"] = answer["scanned"]
        for name in "reads", "then":
            within[name] = within.get(name, []) + answer[name]
        return answer

    def commit(self, within: JSON, **fields: object) -> bool:
        conditions = [
            {"key64": key_of(read)} | ({"version": read["version"]} if "version" in read else {"absent": True})
            for read in within["reads"]
        ]
        return self.txn(*within["then"], scanned=within["scanned"], **{"if": conditions}, **fields)

    def test_indexes_follow_each_change_of_a_record(self) -> None:
        table = self.table(IBAN, OWNER)
        records = put(id=2, iban="B", owner="ann"), put(id=1, iban="A", owner="ann"), put(id=3, iban=None)
        first = self.change(table, *records)["version"]
        self.assertEqual((self.find(table, "owner", "ann"), self.find(table, "iban", "B")), ([1, 2], [2]))
        self.change(table, put(id=1, iban="C", owner="anna"), {"op": "delete", "id": 2}, put(id=4, iban="A"))
        self.assertEqual([self.find(table, "owner", name) for name in ("ann", "anna", None)], [[], [1], []])
        self.assertEqual([self.find(table, "iban", iban) for iban in "ABC"], [[4], [], [1]])
        self.assertEqual(self.count(1), 3)
        self.assertEqual((self.record(2), self.record(2, at=first)["iban"]), (None, "B"))
        self.assertEqual(self.pages(table, "owner", {"at": first}), [1, 2])
        self.assertEqual(self.op("get", key64=key64(self.name, 0, 4))["value"], '{"id": 4, "iban": "A"}')

    def test_a_duplicate_refuses_all_changes(self) -> None:
        table = self.table(IBAN)
        self.change(table, put("insert", id=1, iban="A"))
        for duplicate, key in (put("insert", id=1), (0, 1)), (put(id=3, iban="A"), (1, 0, "A")), (put(id=3, iban="B"), (1, 0, "B")):
            error = self.refused("notUnique", "changeRecords", table=table, changes=[put(id=2, iban="B"), duplicate])
            self.assertEqual(key_of(error), key64(self.name, *key))
        self.assertEqual((self.count(0), self.count(1)), (1, 1))

    def test_one_rival_gets_a_unique_value(self) -> None:
        def take(id: int) -> str:
            return self.send("changeRecords", table=self.table(IBAN), changes=[put(id=id, iban="A")]).get("error", "")

        with concurrent.futures.ThreadPoolExecutor(6) as pool:
            errors = list(pool.map(take, range(6)))
        self.assertEqual(sorted(errors), [""] + ["notUnique"] * 5)
        self.assertEqual((self.find(self.table(IBAN), "iban", "A"), self.count(0)), ([errors.index("")], 1))

    def test_each_type_has_its_own_order(self) -> None:
        low, high = "0000000a-0000-0000-0000-000000000000", "0000000B-0000-0000-0000-000000000000"
        for kind, values, alias, wrong in [
            ({}, ["", "a", "a\0", "é", -(2**127), -1, 9, 10, 2**64, False, True], "", 0.5),
            ({"type": "double"}, [-10.0, -0.25, 0, 2.5, 10, 1e300], -10, "1"),
            ({"type": "uuid"}, [low, high], low.upper(), "a"),
            ({"type": "date"}, ["2030-01-01T08:00:00+08:00", "2030-01-01T00:00:00.001Z"], "2030-01-01T00:00:00Z", "noon"),
        ]:
            index = {"name": "v", "fields": [{"path": ["terms", "v"]} | kind]}
            table = self.table(index) | {"name": f"type {kind}"}
            self.change(table, *(put(id=-place, terms={"v": value}) for place, value in enumerate(values)))
            self.assertEqual(self.pages(table, "v", {}), [-place for place in range(len(values))])
            self.assertEqual(self.find(table, "v", alias), [0])
            self.refused("invalid", "changeRecords", table=table, changes=[put(id=1, terms={"v": wrong})])
            self.refused("invalid", "find", table=table, index="v", to=wrong)

    def test_a_text_that_only_resembles_a_date_or_a_uuid_is_refused(self) -> None:
        for kind, text in [
            ("date", "2030-02-31T08:15:00Z"),
            ("date", "2030-01-31T25:15:00Z"),
            ("date", "2030-01-31T08:15:00Z or later"),
            ("uuid", "123e4567-e89b-12d3-a456-4266141740-1"),
        ]:
            table = self.table({"name": "v", "fields": [{"path": ["v"], "type": kind}]})
            self.refused("invalid", "changeRecords", table=table, changes=[put(id=1, v=text)])

    def test_an_id_has_the_type_of_its_field(self) -> None:
        table, id = self.table(id={"path": ["id"], "type": "uuid"}), uuid7()
        self.change(table, put(id=id))
        self.assertTrue(self.op("getRecord", table=table, record=id.upper())["found"])
        for change in put(id=7), put(other=id), {"op": "put", "value": "{"}, {"op": "delete", "id": None}:
            self.refused("invalid", "changeRecords", table=table, changes=[change])

    def test_ranges_of_several_fields_have_pages_in_both_directions(self) -> None:
        table = self.table({"name": "due", "fields": ["state", "day"]})
        rows = [(None, 1), ("new", None), ("new", 1), ("new", 2), ("new", 2), ("newer", 0), ("paid", 1)]
        self.change(table, *(put(id=id, state=state, day=day) for id, (state, day) in enumerate(rows)))
        for bounds, expected in [
            ({}, [0, 1, 2, 3, 4, 5, 6]), ({"is": ["new", 2]}, [3, 4]), ({"is": ["new", None]}, [1]),
            ({"from": ["new"], "to": ["newer"]}, [1, 2, 3, 4]), ({"from": ["new", 1], "to": ["new", 2]}, [2]),
            ({"from": ["new", 2]}, [3, 4, 5, 6]), ({"to": ["new"]}, [0]), ({"from": ["z"], "to": ["a"]}, []),
        ]:
            for limit in 2, 1000:
                self.assertEqual(self.pages(table, "due", bounds | {"limit": limit}), expected)
                self.assertEqual(self.pages(table, "due", bounds | {"limit": limit, "reverse": True}), expected[::-1])
        for wrong in {"is": ["new"]}, {"is": "new"}, {"to": ["new", 1, 2]}, {"after": "*"}:
            self.refused("invalid", "find", table=table, index="due", **wrong)

    def test_a_search_for_large_records_misses_none(self) -> None:
        table = self.table(OWNER)
        for id in range(3):
            self.change(table, put(id=id, owner="ann", memo="x" * (3 << 20)))
        self.assertEqual(self.pages(table, "owner", {"is": "ann"}), [0, 1, 2])

    def test_a_larger_transaction_sees_its_own_writes_and_commits_once(self) -> None:
        table = self.table(IBAN, OWNER)
        self.change(table, put(id=1, iban="A", owner="ann"), put(id=2, owner="ann"))
        within: JSON = {}
        self.collect(within, "changeRecords", table=table, changes=[{"op": "delete", "id": 1}])
        self.collect(within, "changeRecords", table=table, changes=[put("insert", id=3, iban="A", owner="ann")])
        self.assertEqual(ids(self.collect(within, "find", table=table, index="owner")), [2, 3])
        self.assertEqual(self.find(table, "owner", "ann"), [1, 2])
        key = uuid7()
        self.assertEqual([self.commit(within, idempotencyKey=key) for _ in range(2)], [True, True])
        self.assertEqual((self.find(table, "owner", "ann"), self.find(table, "iban", "A")), ([2, 3], [3]))
        self.refused("invalid", "changeRecords", table=table, changes=[put(id=4)], idempotencyKey=uuid7())

    def test_a_new_match_fails_the_transaction_of_a_search(self) -> None:
        table = self.table(OWNER)
        self.change(table, put(id=1, owner="ann"))
        within: JSON = {}
        self.collect(within, "find", table=table, index="owner", **{"is": "ann"})
        self.change(table, put(id=2, owner="bob"))
        self.assertTrue(self.commit(within))
        self.change(table, put(id=3, owner="ann"))
        self.assertFalse(self.commit(within))

    def test_a_refusal_counts_only_while_its_reads_hold(self) -> None:
        table = self.table(IBAN)
        self.change(table, put(id=1, iban="A"))
        within: JSON = {}
        refusal = self.collect(within, "changeRecords", table=table, changes=[put(id=2), put(id=3, iban="A")])["refusal"]
        self.assertEqual((refusal["error"], key_of(refusal), within["then"]), ("notUnique", key64(self.name, 1, 0, "A"), []))
        self.assertTrue(self.commit(within))
        self.change(table, {"op": "delete", "id": 1})
        self.assertFalse(self.commit(within))

    def test_a_program_keeps_the_fields_that_it_does_not_know(self) -> None:
        table = self.table(OWNER)
        self.change(table, put(id=1, memo="x", owner="ann", terms={"rate": 1, "cap": 2}))
        known = json.dumps({"id": 1, "memo": "x", "terms": {"rate": 1}})
        self.change(table, put(id=1, terms={"rate": 5}) | {"known": known})
        self.refused("invalid", "changeRecords", table=table, changes=[put(id=1) | {"known": None}])
        self.assertEqual(self.record(1), {"id": 1, "owner": "ann", "terms": {"rate": 5, "cap": 2}})
        self.assertEqual(self.find(table, "owner", "ann"), [1])
        self.change(table, put(id=1))
        self.assertEqual((self.record(1), self.count(1)), ({"id": 1}, 0))

    def test_a_writer_maintains_the_indexes_that_it_does_not_declare(self) -> None:
        table = self.table(IBAN, OWNER)
        self.change(table, put(id=1, iban="A", owner="ann"))
        self.change(self.table(), put(id=1, iban="A", owner="bob"), put(id=2, owner="bob"))
        self.refused("notUnique", "changeRecords", table=self.table(), changes=[put(id=3, iban="A")])
        self.assertEqual((self.find(table, "owner", "ann"), self.find(self.table(), "owner", "bob")), ([], [1, 2]))
        for other in OWNER | {"fields": ["name"]}, OWNER | {"unique": True}:
            self.refused("invalid", "changeRecords", table=self.table(other), changes=[put(id=4)])

    def test_an_index_is_built_and_dropped_beside_a_writer(self) -> None:
        owners = {id: id % 7 for id in range(300)}
        self.change(self.table(), *(put(id=id, owner=owner) for id, owner in owners.items()))
        table = self.table(OWNER)
        self.refused("invalid", "find", table=table, index="owner")

        def write_during(work: concurrent.futures.Future[Any]) -> None:
            while not work.done():
                id = sum(owners.values()) * 37 % 320
                owners[id] = owners.get(id, 0) + 1
                self.change(self.table(), put(id=id, owner=owners[id]))
            work.result()

        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            write_during(pool.submit(self.build, table))
            self.assertEqual(self.pages(table, "owner", {}), sorted(owners, key=lambda id: (owners[id], id)))
            self.assertEqual(self.count(1), len(owners))
            write_during(pool.submit(self.op, "dropIndex", table=table, index="owner"))
        self.refused("invalid", "find", table=table, index="owner")
        self.assertEqual((self.count(0), self.count(1)), (len(owners), 0))

    def test_a_unique_index_is_ready_only_without_duplicates(self) -> None:
        self.change(self.table(), put(id=1, iban="A"), put(id=2, iban="A"))
        table = self.table(IBAN)
        self.refused("invalid", "changeRecords", table=table, changes=[put(id=3, iban="C")])
        self.refused("notUnique", "buildIndexes", table=table)
        self.refused("invalid", "find", table=table, index="iban")
        self.change(table, put(id=2, iban="B"))
        self.build(table)
        self.assertEqual(self.pages(table, "iban", {}), [1, 2])

    def test_a_table_spans_tablets(self) -> None:
        table = self.table(OWNER, IBAN)
        self.change(table, *(put(id=id, iban=f"I{id}", owner=id % 3) for id in range(9)))
        for border in (0, 5), (1, 0, 1), (1, 1):
            self.cluster.tenon("tablet", "split", "default", "--base64", "--at", key64(self.name, *border))
        self.change(table, put(id=0, iban="I9", owner=2), put(id=8, iban="I0", owner=0))
        self.refused("notUnique", "changeRecords", table=table, changes=[put(id=7, iban="I1")])
        expected = [3, 6, 8, 1, 4, 7, 0, 2, 5]
        self.assertEqual(self.pages(table, "owner", {"limit": 4}), expected)
        self.assertEqual(self.pages(table, "owner", {"limit": 4, "reverse": True}), expected[::-1])

    def test_a_search_spans_more_tablets_than_a_transaction(self) -> None:
        self.keyspace, table = "wide", self.table(OWNER)
        self.cluster.tenon("keyspace", "create", self.keyspace)
        self.change(table, *(put(id=id, owner="ann") for id in range(34)))
        for id in range(1, 34):
            self.cluster.tenon("tablet", "split", self.keyspace, "--base64", "--at", key64(self.name, 0, id))
        self.assertEqual(self.find(table, "owner", "ann"), list(range(34)))


class Queues(Requests):
    def test_messages_keep_their_order_and_leave_no_key(self) -> None:
        self.enqueue(0, 1, 2)
        self.enqueue(3, 4)
        self.assertFalse(self.txn({"op": "enqueue", "queue": self.name, "message": "5"}, **{"if": [{"key": "?", "value": ""}]}))
        answer = self.work("claim", limit=2, leaseMs=HOUR_MS)
        jobs = answer["jobs"] + self.claim(limit=9, after=answer["next"])
        self.assertEqual((messages(jobs), {job["attempt"] for job in jobs}), ([0, 1, 2, 3, 4], {1}))
        self.assertEqual((len({job["id"] for job in jobs}), self.claim(block=True)), (5, []))
        self.assertTrue(self.work("extend", job=jobs[0]["job"])["held"])
        for _ in range(2):
            self.work("finish", jobs=[job["job"] for job in jobs])
        self.assertEqual((self.work("extend", job=jobs[0]["job"])["held"], self.count()), (False, 0))

    def test_a_message_waits_for_its_due_time(self) -> None:
        now = time.time_ns() // 1_000_000
        for message, due in ("never", now + HOUR_MS), ("soon", now + 300), ("past", -1):
            self.enqueue(message, dueAtMs=due)
        self.assertEqual(messages([self.next_job(), self.next_job()]), ["past", "soon"])
        self.assertEqual(self.claim(), [])

    def test_a_job_returns_after_its_lease_until_its_attempts_are_spent(self) -> None:
        self.enqueue("slow")
        first, second = (self.next_job(leaseMs=1, attemptsMax=2) for _ in range(2))
        self.assertEqual((second["id"], second["attempt"]), (first["id"], 2))
        self.assertFalse(self.work("extend", job=first["job"])["held"])

        def failed_jobs() -> Any:
            self.assertEqual(self.claim(attemptsMax=2), [])
            return self.work("failedJobs")["jobs"]

        self.assertEqual([job["id"] for job in eventually(failed_jobs)], [first["id"]])

    def test_an_extended_job_stays_with_its_worker(self) -> None:
        self.enqueue("extended", "dropped")
        extended, dropped = self.claim(limit=2, leaseMs=1)
        self.assertTrue(self.work("extend", job=extended["job"], leaseMs=HOUR_MS)["held"])
        self.assertEqual((self.next_job()["id"], self.claim()), (dropped["id"], []))

    def test_a_failure_counts_an_attempt_and_a_release_does_not(self) -> None:
        self.enqueue("job")
        self.work("release", jobs=[self.next_job()["job"]])
        first = self.next_job()
        for _ in range(2):
            self.work("fail", job=first["job"], reason="busy", retryPauseMs=0)
        second = self.next_job()
        self.assertEqual([first["attempt"], second["attempt"]], [1, 2])
        self.work("fail", job=second["job"], reason="busy", retryPauseMs=HOUR_MS)
        self.assertEqual((self.claim(), self.work("failedJobs")["jobs"], self.count()), ([], [], 1))

    def test_failed_jobs_have_pages_and_can_run_again(self) -> None:
        self.enqueue(0, 1, 2)
        jobs = self.claim(limit=3)
        for job in reversed(jobs):
            self.work("fail", job=job["job"], reason=f"no {job['message']}", attemptsMax=1)
        first = self.work("failedJobs", limit=2)
        last = self.work("failedJobs", limit=2, after=first["next"])
        self.assertEqual(([job["reason"] for job in first["jobs"] + last["jobs"]], "next" in last), (["no 0", "no 1", "no 2"], False))
        for _ in range(2):
            self.work("retry", job=first["jobs"][1]["job"])
        self.assertEqual([(job["id"], job["attempt"]) for job in self.claim(limit=3)], [(jobs[1]["id"], 1)])
        self.assertEqual(messages(self.work("failedJobs")["jobs"]), [0, 2])

    def test_the_writes_of_a_job_happen_once(self) -> None:
        self.enqueue("refund")
        former, present = self.next_job(leaseMs=1), self.next_job()
        self.assertTrue(self.work("extend", job=present["job"])["held"])
        refund = {"op": "add", "key": "refunds", "amount": 1}
        outcomes = [self.txn(refund, {"op": "finish", "job": job["job"]}) for job in (former, present, present)]
        self.assertEqual((outcomes, self.op("get", key="refunds")["value"]), ([False, True, False], "1"))
        self.work("finish", jobs=[present["job"]])
        self.assertEqual(self.count(), 0)

    def test_rivals_get_each_message_once(self) -> None:
        done: list[int] = []

        def consume(limit: int) -> None:
            answer = self.work("claim", leaseMs=HOUR_MS)
            while answer["jobs"] or self.count("waiting"):
                done.extend(messages(answer["jobs"]))
                answer = self.work("claim", limit=limit, leaseMs=HOUR_MS, after=answer["next"])

        self.enqueue(*range(60))
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            list(pool.map(consume, [1, 2, 3, 8]))
        self.assertEqual(sorted(done), list(range(60)))

    def test_a_queue_refuses_the_jobs_and_positions_of_another(self) -> None:
        self.enqueue("mine")
        answer = self.work("claim")
        job = answer["jobs"][0]["job"]
        self.refused("invalid", "claim", queue="other", after=answer["next"])
        self.refused("invalid", "finish", queue="other", jobs=[job])
        self.refused("invalid", "retry", queue=self.name, job=job)
        self.assertEqual(self.count(), 1)


class Pipe(Receipts, Tables, Queues):
    """Runs the same tests through `tenon pipe`, with one process for each running request."""

    def setUp(self) -> None:
        super().setUp()
        self.idle: queue.SimpleQueue[Any] = queue.SimpleQueue()

    def exchange(self, request: JSON) -> Any:
        try:
            pipe = self.idle.get_nowait()
        except queue.Empty:
            pipe = self.enterContext(subprocess.Popen(
                self.cluster.command("pipe"), env=self.cluster.environment,
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        print(json.dumps(request), file=pipe.stdin, flush=True)
        answer = json.loads(pipe.stdout.readline())
        self.idle.put(pipe)
        return answer

    def test_a_full_output_does_not_deny_a_write(self) -> None:
        line = json.dumps({"op": "put", "key": self.name, "value": "1"})
        with open("/dev/full", "w") as full:
            pipe = subprocess.run(
                self.cluster.command("pipe"), env=self.cluster.environment,
                input=line, stdout=full, stderr=subprocess.PIPE, text=True, check=False)
        self.assertEqual((pipe.returncode, self.op("get", key=self.name)["value"]), (3, "1"))

    def test_a_closed_output_that_stops_requests_is_no_success(self) -> None:
        line = json.dumps({"op": "put", "key": self.name, "value": "1", "wait": True}) + "\n"
        pipe = self.enterContext(subprocess.Popen(
            self.cluster.command("pipe"), env=self.cluster.environment,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True))
        pipe.stdout.close()
        pipe.stdin.write(line * 200)
        pipe.stdin.close()
        self.assertIn("only some requests have run", pipe.stderr.read())
        self.assertEqual(pipe.wait(), 3)


class Bounds(Requests):
    def log_in(self, verbs: str, scan_limit: int) -> None:
        role = verbs.replace(",", "-") + str(scan_limit)
        self.cluster.tenon("access", "role", "create", role, "--allow", f"default {verbs}", "--scan-limit", scan_limit)
        self.token = self.cluster.token(role, role)

    def test_an_application_searches_and_consumes_without_the_right_to_export(self) -> None:
        self.log_in("read,write,scan", 1000)
        table = self.table(OWNER)
        self.change(table, put(id=1, owner="ann"))
        self.assertEqual(self.find(table, "owner", "ann"), [1])
        self.enqueue("first")
        self.assertEqual(messages(self.claim()), ["first"])
        position = self.work("claim", block=True)["next"]
        self.enqueue("second")
        self.assertEqual(messages(self.claim(after=position, block=True)), ["second"])

    def test_a_search_needs_the_right_to_scan_and_none_to_write(self) -> None:
        table = self.table(OWNER)
        self.change(table, put(id=1, owner="ann"))
        self.log_in("read,write", 1000)
        self.refused("denied", "find", table=table, index="owner")
        self.refused("denied", "claim", queue="q")
        self.log_in("read,scan", 1000)
        self.assertEqual(self.find(table, "owner", "ann"), [1])
        self.refused("denied", "changeRecords", table=table, changes=[put(id=2)])

    def test_the_scan_limit_stops_searches_and_claims(self) -> None:
        table = self.table(OWNER)
        self.change(table, *(put(id=id, owner=id // 10) for id in range(40)))
        self.log_in("read,write,scan", 25)
        self.assertEqual([len(self.find(table, "owner", owner)) for owner in (0, 1)], [10, 10])
        self.refused("denied", "find", table=table, index="owner", **{"is": 2})
        self.refused("denied", "claim", queue="q")

    def test_each_scanned_range_counts_as_one_item(self) -> None:
        self.log_in("read,write,scan", 5)
        for _ in range(2):
            self.assertTrue(self.txn(scanned=[{"prefix": "a"}, {"prefix": "c"}]))
        self.assertTrue(self.txn(scanned=[{"prefix": "a"}]))
        self.refused("denied", "txn", scanned=[{"prefix": "a"}])

    def test_a_damaged_schema_is_refused(self) -> None:
        for number in -1, 2**63 - 1:
            self.op("put", key64=key64(self.name, 2), value=json.dumps({"indexes": [], "nextNumber": number}))
            self.refused("malformedValue", "dropIndex", table=self.table(), index="owner")
            self.refused("malformedValue", "buildIndexes", table=self.table(OWNER))

    def test_a_long_name_above_many_values_is_compared_in_time(self) -> None:
        self.change(self.table(), put(**{"id": 1, "n" * (2 << 20): [0] * 200_000}))
        self.refused("invalid", "changeRecords", table=self.table(), changes=[put(id=1) | {"known": None}])

    def test_a_search_through_many_entries_of_a_large_record_ends_at_its_timeout(self) -> None:
        table = self.table(OWNER)
        self.change(table, put(id=1, owner="ann", numbers=[0] * 200_000))
        steps = [
            {"op": "put", "key64": key64(self.name, 1, 0, "bob", str(number)), "value64": key64(1)}
            for number in range(900)
        ]
        self.assertTrue(self.txn(*steps))
        search = {"op": "find", "table": table, "index": "owner", "is": "bob", "timeoutMs": 100}
        self.assertEqual(self.exchange(search)["error"], "unavailable")

    def test_changes_that_no_transaction_could_hold_are_refused(self) -> None:
        large = "x" * (3 << 20)
        self.change(self.table(), put(id=1, memo=large))
        wide = self.table({"name": "memo", "fields": ["memo"] * 8}) | {"name": "wide"}
        for table, changes in [
            (self.table(), [put(id=1, step=step) | {"known": '{"id":1,"step":0}'} for step in range(8)]),
            (self.table(), [{"op": "delete", "id": 2}] * 4097),
            (self.table() | {"name": large}, [put(id=1)]),
            (wide, [put(id=1, memo=large)]),
        ]:
            answer = self.send("changeRecords", table=table, changes=changes, within={})
            self.assertIn(answer.get("refusal", answer).get("error"), ("tooLarge", "invalid"))
