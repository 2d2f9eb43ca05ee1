"""Clients that OpenAPI Generator makes from a node's document, with its default options.

Each client calls every route but that of frames, with the largest values. One node is down, so the status has nulls and gaps.
CI omits this module, because it needs Java and Go: run `Tests/HTTP/run generated`.
"""

import importlib
import os
import re
import shutil
import sys
import urllib.parse
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any
from unittest import mock

from cluster import ClusterTest, uuid7
from commands import PATIENCE, eventually, run
from document import DOCUMENT, operations

VALUE = bytes(range(256)) * (4 << 12)
AMOUNT, LIFETIME_MS, STALE_MS = 2**63 - 1, 3_155_760_000_000, 2**32 - 1
WAIT: dict[str, Any] = {"timeout_ms": PATIENCE * 1000}


class Generated(ClusterTest):
    options = ("--serve-option", "slow=1ms")

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        (cls.cluster.folder / "openapi.json").write_bytes(cls.ask("GET", "/v1/openapi.json").body)
        cls.cluster.control("kill", "n3")
        # Node n1 reports slow operations only for the tablets that it leads.
        tablet = cls.cluster.tablets("default")[0]["id"]
        cls.cluster.tenon("tablet", "transfer", tablet, "--to", "n1")
        eventually(lambda: cls.cluster.is_ready("n1"))

    def generate(self, language: str, folder: str) -> Path:
        output = self.cluster.folder / folder
        run("openapi-generator-cli", "generate", "-i", self.cluster.folder / "openapi.json", "-g", language,
            "-o", output, "--global-property", "apiTests=false,modelTests=false,apiDocs=false,modelDocs=false",
            timeout=None)
        return output

    def check_all_routes(self, requests: Iterable[str]) -> None:
        """Takes the method and the path of each request of a client."""
        sent = "\n".join(requests)
        for method, path, _ in operations(DOCUMENT):
            if path != "/v1/frames":
                self.assertRegex(sent, f"(?m)^{method} " + re.sub("{[a-z]+}", "[^/\n]+", path) + "$")

    def test_go(self) -> None:
        root = self.generate("go", "go/src/tenon").parents[1]
        (root / "value").write_bytes(VALUE)
        shutil.copy(Path(__file__).with_suffix(".go"), root)
        # The library of the generated code comes from the system's packages.
        environment = os.environ | {"GO111MODULE": "off", "GOPATH": f"{root}:/usr/share/gocode", "TMPDIR": str(root)}
        done = run("go", "run", "generated.go", self.cluster.origins["n1"], self.cluster.admin, uuid7(),
                   cwd=root, env=environment, timeout=None)
        self.check_all_routes(done.stdout.splitlines())

    def test_python(self) -> None:
        sys.path.insert(0, str(self.generate("python", "python")))
        made = importlib.import_module("openapi_client")
        client = made.ApiClient(made.Configuration(host=self.cluster.origins["n1"], access_token=self.cluster.admin))
        with mock.patch.object(client, "call_api", wraps=client.call_api) as calls:
            self.use_keys(made, made.DataApi(client))
            self.use_operations(made, made.DataApi(client))
            self.use_lock(made.LocksApi(client))
            self.observe(made.HealthApi(client), made.MonitoringApi(client))
        self.check_all_routes(f"{call.args[0]} {urllib.parse.urlsplit(call.args[1]).path}" for call in calls.mock_calls)

    def use_keys(self, made: Any, data: Any) -> None:
        key, once = "py/a b", uuid7()
        version = data.put("default", key, body=VALUE, if_none_match="*", idempotency_key=once, **WAIT).version
        self.assertTrue(data.get("default", key, at=version, stale_ms=STALE_MS, **WAIT) == VALUE)
        with self.assertRaises(made.ApiException) as refusal:
            data.put("default", key, body=b"other", idempotency_key=once, **WAIT)
        self.assertEqual((refusal.exception.status, refusal.exception.data.ok), (422, False))
        self.assertEqual([item.version for item in data.scan("default", prefix=key, limit=10_000, **WAIT).items], [version])
        self.assertTrue(data.delete("default", key, if_match=version, **WAIT).found)
        events = data.watch("default", key=key, after=version, limit=1, **WAIT)
        messages = [made.WatchMessage.from_json(line) for line in re.findall("(?m)^data: (.*)$", events)]
        self.assertEqual([change.key for message in messages for change in message.changes or []], [key])

    def use_operations(self, made: Any, data: Any) -> None:
        def op(request: dict[str, Any]) -> Any:
            """Sends a request, which must pass through the generated types unchanged."""
            typed = made.OpRequest.from_dict(request | {"id": AMOUNT, "timeoutMs": PATIENCE * 1000})
            self.assertEqual({name: typed.to_dict()[name] for name in request}, request)
            answer = data.op(typed)
            self.assertEqual((answer.ok, answer.id), (True, AMOUNT))
            return answer

        version = op({"op": "put", "key": "p1", "value": "1", "expiresInMs": LIFETIME_MS, "if": {"absent": True}}).version
        self.assertGreater(op({"op": "get", "key": "p1", "lifetime": True}).expires_in_ms, STALE_MS)
        self.assertEqual(op({"op": "add", "key": "p2", "amount": AMOUNT, "min": -AMOUNT - 1}).value, str(AMOUNT))
        conditions = [
            {"key": "p1", "version": version}, {"key": "p1", "version": int(version)}, {"key": "p1", "value": "1"},
            {"key64": "cDE=", "value64": "MQ=="}, {"key": "p3", "absent": True},
        ]
        steps = [
            {"op": "put", "key": "p3", "value": "3", "if": {"absent": True}}, {"op": "get", "key": "p2"},
            {"op": "add", "key": "p4", "amount": -AMOUNT}, {"op": "adjust", "key": "p5", "amount": AMOUNT},
            {"op": "delete", "key": "p6"}, {"op": "deleteRange", "from": "p7", "to": "p8"},
        ]
        done = op({"op": "txn", "if": conditions, "then": steps})
        self.assertEqual((done.succeeded, done.results[2].value), (True, str(-AMOUNT)))
        self.assertEqual([item.value for item in op({"op": "getMany", "keys": ["p3", "p6"]}).items], ["3", None])
        self.assertTrue(op({"op": "delete", "key": "p3", "if": {"value": "3"}}).found)
        op({"op": "deleteRange", "from": "p4", "to": "p9"})
        self.assertEqual([item.key for item in op({"op": "scan", "from": "p1", "to": "p9"}).items], ["p1", "p2"])
        self.use_records(op)

    def use_records(self, op: Callable[[dict[str, Any]], Any]) -> None:
        receipt = {"op": "receipt", "key": "py/payment", "request": "1"}
        op({"op": "txn", "then": [receipt | {"result": "2"}, {"op": "enqueue", "queue": "py", "message": "3"}]})
        self.assertEqual(op(receipt).result, "2")
        self.assertEqual([job.message for job in op({"op": "claim", "queue": "py", "leaseMs": LIFETIME_MS}).jobs], ["3"])
        table = {"name": "py", "id": "id", "indexes": [{"name": "rate", "fields": [{"path": ["rate"], "type": "double"}]}]}
        record = '{"id":7,"rate":0.5}'
        op({"op": "changeRecords", "table": table, "changes": [{"op": "insert", "value": record}]})
        self.assertEqual([item.value for item in op({"op": "find", "table": table, "index": "rate", "is": 0.5}).items], [record])

    def use_lock(self, locks: Any) -> None:
        lock = locks.acquire_lock("default", "py/lock", lease_ms=LIFETIME_MS, wait_ms=300_000, **WAIT)
        self.assertEqual(lock.lease_ms, LIFETIME_MS)
        held = {"keyspace": "default", "key": "py/lock", "holder": lock.holder}
        self.assertTrue(locks.renew_lock(**held, lease_ms=LIFETIME_MS, **WAIT).ok)
        self.assertTrue(locks.release_lock(**held, **WAIT).ok)

    def observe(self, health: Any, monitoring: Any) -> None:
        self.assertTrue(health.live().ok and health.ready().ok)
        self.assertIn("tenon_", monitoring.metrics())
        self.assertEqual(monitoring.status().name, "n1")
        self.assertEqual([node.reachable for node in monitoring.cluster().nodes][::2], [True, False])
        self.assertTrue(monitoring.events().events and monitoring.slow().operations)
        self.assertGreater(min(monitoring.history().time_ms + monitoring.overview().history.time_ms), STALE_MS)
        self.assertIn("n2", monitoring.what_if(lose="n2").lost)
