"""Binary frames on an upgraded connection, with a client that follows Docs/Reference/Frames.md."""

import contextlib
import http.client
import json
import os
import random
import socket
import ssl
import struct
import time
import uuid
from typing import Any, NamedTuple

from cluster import ClusterTest, uuid7
from commands import PATIENCE, eventually

PING, JSON, GET, PUT = range(4)
VALUE, ROWS = 1, 2
LENGTH_MAX = 12 << 20
ANSWER_HEAD = struct.Struct(">IHBQQI")


def frame(
    id: int, kind: int, key: bytes = b"", body: bytes = b"", *,
    keyspace: bytes = b"default", timeout_ms: int = PATIENCE * 1000, epoch: int = 0, once: str = "",
) -> bytes:
    bits = uuid.UUID(once).bytes if once else bytes(16)
    head = struct.pack(">IBIQ16sBI", id, kind, timeout_ms, epoch, bits, len(keyspace), len(key))
    rest = head + keyspace + key + body
    return struct.pack(">I", len(rest)) + rest


class Answer(NamedTuple):
    id: int
    status: int
    form: int
    epoch: int
    time_ms: int
    hint: bytes
    body: bytes

    @property
    def json(self) -> Any:
        assert self.form == 0, self
        return json.loads(self.body)

    @property
    def value(self) -> tuple[int, bytes]:
        """The version and the value."""
        assert (self.status, self.form) == (200, VALUE), self
        return int.from_bytes(self.body[:8]), self.body[8:]

    @property
    def rows(self) -> tuple[Any, list[tuple[bytes, bytes, int]]]:
        """The JSON, and each key with its value and its version."""
        assert (self.status, self.form) == (200, ROWS), self
        rest = bytearray(self.body)

        def take(count: int) -> bytes:
            taken = bytes(rest[:count])
            del rest[:count]
            return taken

        def number(size: int) -> int:
            return int.from_bytes(take(size))

        fields = json.loads(take(number(4)))
        versions = [number(8) for _ in range(number(4))]
        lengths = [(number(4), number(4)) for _ in versions]
        items = [(take(key), take(value), version) for (key, value), version in zip(lengths, versions, strict=True)]
        assert not rest, self
        return fields, items


class Link:
    """A connection that has asked for the upgrade. `early` is sent together with that request."""

    def __init__(self, connection: socket.socket, token: str, early: bytes = b"", upgrade: str = "tenon-frames") -> None:
        self.socket = connection
        self.input = connection.makefile("rb")
        head = f"GET /v1/frames HTTP/1.1\r\nAuthorization: Bearer {token}\r\nConnection: Upgrade\r\nUpgrade: {upgrade}\r\n\r\n"
        self.send(head.encode() + early)
        self.status = int(self.input.readline().split()[1])
        self.headers = http.client.parse_headers(self.input)

    def close(self) -> None:
        self.input.close()
        self.socket.close()

    def send(self, *frames: bytes) -> None:
        self.socket.sendall(b"".join(frames))

    def receive(self) -> Answer:
        rest = self.input.read(int.from_bytes(self.input.read(4)))
        *fields, hint_length = ANSWER_HEAD.unpack_from(rest)
        hint_end = ANSWER_HEAD.size + hint_length
        return Answer(*fields, rest[ANSWER_HEAD.size:hint_end], rest[hint_end:])

    def receive_all(self, count: int) -> dict[int, Answer]:
        return {answer.id: answer for answer in (self.receive() for _ in range(count))}

    def call(self, kind: int, key: bytes = b"", body: bytes = b"", **head: Any) -> Answer:
        self.send(frame(1, kind, key, body, **head))
        return self.receive()

    def op(self, request: dict[str, Any], key: bytes = b"", **head: Any) -> Answer:
        return self.call(JSON, key, json.dumps(request).encode(), **head)


class Frames(ClusterTest):
    def connect(self, node: str = "n1") -> socket.socket:
        return self.enterContext(socket.create_connection(self.cluster.address(node), PATIENCE))

    def link(self, node: str = "n1", token: str = "", connection: socket.socket | None = None, **options: Any) -> Link:
        link = Link(connection or self.connect(node), token or self.cluster.admin, **options)
        self.addCleanup(link.close)
        return link

    def check_end(self, link: Link, status: int) -> None:
        last = link.receive()
        self.assertEqual((last.id, last.status, last.json["ok"], link.input.read()), (0, status, False, b""))

    def check_others_are_served(self) -> None:
        value = os.urandom(1 << 20)
        self.assertEqual(self.ask("GET", "/health/live", token="").status, 200)
        self.assertEqual(self.ask("PUT", "/v1/kv/default/calm", value).status, 200)
        self.assertTrue(self.link().call(GET, b"calm").value[1] == value)

    def test_an_upgrade_needs_a_token_and_the_name_of_the_protocol(self) -> None:
        for node in self.cluster.full_status():
            link = self.link(node["name"])
            self.assertEqual((link.status, link.headers["Upgrade"]), (101, "tenon-frames"))
            self.assertEqual(int(link.headers["Tenon-Node"]), node["node"])
        self.assertEqual([self.link(token="wrong").status, self.link(upgrade="websocket").status], [401, 400])

    def test_a_frame_before_the_answer_to_the_upgrade_does_not_run(self) -> None:
        link = self.link(early=frame(1, PUT, b"early", b"1"))
        self.assertEqual((link.status, json.loads(link.input.read())["error"]), (400, "invalid"))
        self.assertEqual(self.link().call(GET, b"early").value, (0, b""))

    def test_values_have_any_bytes_and_their_versions(self) -> None:
        link, key = self.link(), b"\xff\0value"
        self.assertEqual(link.call(GET, key).value, (0, b""))
        for value in b"", os.urandom(4 << 20):
            version, rest = link.call(PUT, key, value).value
            self.assertEqual((version > 0, rest), (True, b""))
            self.assertTrue(self.link("n2").call(GET, key).value == (version, value))
            self.assertEqual(self.ask("GET", "/v1/kv/default/%FF%00value").headers["ETag"], f'"{version}"')
        self.assertEqual(link.call(PUT, key, value + b"1").status, 413)

    def test_requests_in_json_have_the_answers_and_statuses_of_http(self) -> None:
        self.cluster.tenon("keyspace", "create", "other")
        link = self.link()
        request = {"id": "a", "op": "put", "key": "json", "value": "1", "if": {"absent": True}}
        written = eventually(lambda: (answer := link.op(request, keyspace=b"other")).status == 200 and answer)
        self.assertEqual(link.call(GET, b"json", keyspace=b"other").value, (int(written.json["version"]), b"1"))
        failed = link.op(request, keyspace=b"other")
        self.assertEqual((failed.status, failed.json["id"], failed.json["value"]), (412, "a", "1"))
        self.assertFalse(link.op({"op": "get", "key": "json"}).json["found"])
        self.assertEqual(link.call(GET, b"json", keyspace=b"missing").status, 422)

    def test_tables_and_queues_work_in_frames(self) -> None:
        link = self.link()
        table = {"name": "t", "id": "id", "indexes": [{"name": "n", "fields": ["n"]}]}
        change = {"op": "changeRecords", "table": table, "changes": [{"op": "insert", "value": '{"id":1,"n":2}'}]}
        self.assertEqual([link.op(change, once=uuid7()).status, link.op(change).status], [422, 200])
        self.assertEqual(link.op(change).json["error"], "notUnique")
        self.assertEqual(len(link.op({"op": "find", "table": table, "index": "n", "is": 2}).json["items"]), 1)
        self.assertTrue(link.op({"op": "txn", "then": [{"op": "enqueue", "queue": "q", "message": "7"}]}).json["succeeded"])
        claims = [link.op({"op": "claim", "queue": "q", "block": True, "leaseMs": 3_600_000}).json for _ in range(2)]
        self.assertEqual([[job["message"] for job in claim["jobs"]] for claim in claims], [["7"], []])

    def test_scans_and_pages_have_rows(self) -> None:
        link = self.link()
        pairs = (b"row/", b""), (b"row/a", b"1"), (b"row/\xff", os.urandom(100_000))
        items = [(key, value, link.call(PUT, key, value).value[0]) for key, value in pairs]
        for op, given, taken in ("scan", "page", "page"), ("page", "next", "after"):
            request = {"op": op, "prefix": "row/", "limit": 2}
            fields, first = link.op(request).rows
            last_fields, last = link.op(request | {taken: fields[given]}).rows
            self.assertTrue((first, last) == (items[:2], items[2:]))
            self.assertEqual((fields["ok"], "items" in fields, given in last_fields), (True, False, False))
            self.assertEqual(link.op({"op": op, "prefix": "no row"}).rows[1], [])

    def test_each_of_many_calls_gets_its_own_answer(self) -> None:
        link, numbers = self.link(), range(1, 501)
        link.send(*(frame(id, PUT, b"many/%d" % id, b"%d" % id) for id in numbers))
        written = link.receive_all(len(numbers))
        link.send(*(frame(2**32 - id, GET, b"many/%d" % id) for id in numbers))
        read = link.receive_all(len(numbers))
        self.assertEqual([read[2**32 - id].value for id in numbers], [(written[id].value[0], b"%d" % id) for id in numbers])

    def test_a_frame_can_arrive_in_single_bytes(self) -> None:
        link = self.link()
        link.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        other = self.link()
        for byte in frame(7, PUT, b"slow", b"value"):
            link.send(bytes([byte]))
            other.call(PING)
        self.assertEqual(link.receive().value[0], other.call(GET, b"slow").value[0])

    def test_a_write_that_waits_delays_no_other_answer(self) -> None:
        link = self.link()
        self.addCleanup(self.cluster.heal)
        self.cluster.tenon("drill", "inject", "disk", "--node", "all", "--hang", "--log-only")
        link.send(frame(1, PUT, b"waiting", b"1"), frame(2, PING))
        self.assertEqual(link.receive().id, 2)
        self.cluster.heal()
        self.assertEqual(link.receive().value[0], link.call(GET, b"waiting").value[0])

    def test_only_another_node_than_the_leader_gives_a_hint(self) -> None:
        self.cluster.tenon("keyspace", "create", "hinted")
        self.cluster.tenon("tablet", "split", "hinted", "--at", "m")
        links = {int(link.headers["Tenon-Node"]): link for link in map(self.link, self.cluster.origins)}

        def all_name_one_leader(key: bytes, lower: bytes, upper: bytes) -> bool:
            hints = {node: link.call(PUT, key, keyspace=b"hinted").hint for node, link in links.items()}
            leaders = [node for node, hint in hints.items() if not hint]
            if len(leaders) != 1:
                return False
            return set(hints.values()) == {b"", struct.pack(">QI", leaders[0], len(lower)) + lower + upper}

        eventually(lambda: all_name_one_leader(b"a", b"", b"m") and all_name_one_leader(b"z", b"m", b""))
        request = {"op": "get", "key": "z"}
        self.assertFalse(any(link.op(request, keyspace=b"hinted").hint for link in links.values()))
        eventually(lambda: sum(bool(link.op(request, b"z", keyspace=b"hinted").hint) for link in links.values()) == 2)

    def test_frames_share_their_idempotency_keys_with_http(self) -> None:
        link, key = self.link(), uuid7()
        version = link.call(PUT, b"once", b"old", once=key).value[0]
        link.call(PUT, b"once", b"new")
        self.assertEqual(self.link("n2").call(PUT, b"once", b"old", once=key).value[0], version)
        self.assertEqual(link.op({"op": "put", "key": "once", "value": "old"}, once=key).json["version"], str(version))
        self.assertEqual(self.ask("PUT", "/v1/kv/default/once", "old", {"Idempotency-Key": key}).json["version"], str(version))
        for other, status in (key, 422), (uuid7(3600), 422), (uuid7(-3600), 409), (str(uuid.uuid4()), 400):
            self.assertEqual(link.call(PUT, b"once", b"other", once=other).status, status)
        self.assertEqual(link.call(GET, b"once", once=key).value[1], b"new")

    def test_answers_have_the_time_and_the_epoch_and_a_newer_epoch_is_refused(self) -> None:
        link = self.link()
        ping = link.call(PING)
        self.assertEqual((ping.status, ping.json, ping.epoch), (200, {"ok": True}, int(link.headers["Tenon-Epoch"])))
        self.assertAlmostEqual(ping.time_ms / 1000, time.time(), delta=PATIENCE)
        refused = link.call(PUT, b"epoch", b"1", epoch=ping.epoch + 1)
        self.assertEqual((refused.status, refused.json["outcome"]), (503, "notApplied"))
        self.assertEqual(link.call(GET, b"epoch", epoch=ping.epoch).value, (0, b""))

    def test_a_frame_past_the_limit_is_refused_before_its_bytes_arrive(self) -> None:
        link = self.link()
        link.send(struct.pack(">II", LENGTH_MAX + 1, 9))
        refused = link.receive()
        self.assertEqual((refused.id, refused.status, refused.json["error"]), (9, 413, "tooLarge"))
        link.send(bytes(LENGTH_MAX - 3))
        longest = b'{"op":"get","key":"none"}'.ljust(LENGTH_MAX + 4 - len(frame(1, JSON)))
        self.assertFalse(link.call(JSON, body=longest).json["found"])

    def test_a_malformed_frame_gets_400_and_the_connection_stays(self) -> None:
        link, whole = self.link(), frame(1, GET, b"key")
        for malformed in [
            frame(1, 4), frame(1, GET, b"key", b"body"), frame(1, PING, body=b"body"), frame(1, GET, keyspace=b"\xff"),
            whole[:38] + b"\xff" * 4 + whole[42:], whole[:37] + b"\xff" + whole[38:],
            frame(1, GET, b"key", timeout_ms=0), frame(1, GET, b"key", timeout_ms=600_001),
            frame(1, JSON, body=b"{"), frame(1, JSON, body=b"[]"), frame(1, JSON, body=b'{"op":"watch"}'),
            frame(1, JSON, body=b'{"op":"get","key":"a","keyspace":"default"}'),
        ]:
            link.send(malformed)
            answer = link.receive()
            self.assertEqual((answer.id, answer.status, answer.json["error"]), (1, 400, "invalid"), malformed)
        self.assertEqual(link.call(PING).status, 200)

    def test_a_frame_without_an_id_or_a_whole_head_ends_the_connection(self) -> None:
        for malformed in frame(0, PING), struct.pack(">II", 37, 1) + bytes(33):
            link = self.link()
            link.send(malformed, frame(1, PUT, b"after the end", b"1"))
            self.check_end(link, 400)
        self.assertEqual(self.link().call(GET, b"after the end").value, (0, b""))

    def test_each_damaged_frame_gets_one_answer(self) -> None:
        link, generator = self.link(), random.Random(1)
        search = b'{"op":"find","table":{"name":"d","id":"i","indexes":[{"name":"n","fields":["a"]}]},"index":"n","within":{}}'
        for id in range(1, 401):
            damaged = bytearray(generator.choice([frame(id, GET, b"key"), frame(id, JSON, b"key", search)]))
            damaged[generator.randrange(8, len(damaged))] = generator.randrange(256)
            link.send(damaged)
        self.assertEqual(sorted(link.receive_all(400)), list(range(1, 401)))
        self.assertEqual(link.call(PING).status, 200)

    def test_each_frame_needs_its_right_and_a_revoked_token_ends_the_connection(self) -> None:
        self.cluster.tenon("access", "role", "create", "mine", "--allow", "default:mine/ read,write")
        token = self.cluster.token("narrow", "mine")
        for node in self.cluster.origins:
            link = self.link(node, token)
            statuses = [link.call(PUT, b"mine/1").status, link.call(GET, b"yours").status, link.op({"op": "scan"}).status]
            self.assertEqual(statuses, [200, 403, 403])
        self.cluster.tenon("access", "token", "revoke", "narrow")
        eventually(lambda: self.ask("GET", "/v1/kv/default/mine/1", node=node, token=token).status == 401)
        link.send(frame(1, PUT, b"mine/2"))
        self.check_end(link, 401)
        self.assertEqual(self.link().call(GET, b"mine/2").value, (0, b""))

    def test_frames_pass_through_tls_until_the_certificate_is_revoked(self) -> None:
        self.cluster.tenon("cert", "client", "teller")
        certificates = self.cluster.folder / "certs"
        context = ssl.create_default_context(cafile=certificates / "admin/ca.pem")
        context.load_cert_chain(certificates / "teller/client.pem", certificates / "teller/client.key")
        link = self.link(connection=context.wrap_socket(self.connect(), server_hostname="127.0.0.1"))
        value = os.urandom(1 << 20)
        version = link.call(PUT, b"secret", value).value[0]
        self.assertTrue(link.call(GET, b"secret").value == (version, value))
        self.cluster.tenon("cert", "revoke", "teller")
        last = eventually(lambda: (answer := link.call(PING)).status != 200 and answer)
        self.assertEqual((last.id, last.status), (0, 401))

    def test_a_client_that_sends_without_reading_is_stopped(self) -> None:
        deaf = self.link()
        deaf.socket.settimeout(1)
        with self.assertRaises(TimeoutError):
            for _ in range(1000):
                deaf.send(frame(1, PING) * 5_000)
        self.check_others_are_served()

    def test_unread_values_leave_memory_for_other_clients(self) -> None:
        deaf, other = self.link(), self.link()
        other.call(PUT, b"unread", bytes(4 << 20))
        deaf.send(*(frame(id, GET, b"unread") for id in range(1, 25)))
        for _ in range(24):
            self.assertEqual(other.call(GET, b"unread").status, 200)
        self.check_others_are_served()
        self.assertEqual(sorted(deaf.receive_all(24)), list(range(1, 25)))

    def test_announced_frames_leave_memory_for_other_clients(self) -> None:
        for length in [LENGTH_MAX] * 5 + [4 << 20]:
            link = self.link()
            link.send(frame(1, PING), struct.pack(">II", length, 2))
            link.receive()
        self.check_others_are_served()

    def test_clients_that_leave_free_their_memory(self) -> None:
        self.link().call(PUT, b"left", bytes(4 << 20))
        for _ in range(8):
            with contextlib.closing(self.link()) as writer, contextlib.closing(self.link()) as reader:
                writer.send(frame(1, PUT, body=bytes(10 << 20))[:-1])
                reader.send(*(frame(id, GET, b"left") for id in range(1, 5)))
                reader.receive()
        longest = b'{"op":"get","key":"none"}'.ljust(11 << 20)
        eventually(lambda: self.link().call(JSON, body=longest).status == 200)
