"""Watches over HTTP and in `tenon pipe`."""

import http.client
import io
import itertools
import json
import socket
import subprocess
import sys
from collections.abc import Iterator
from typing import Any

import jsonschema
from cluster import ROOT, TENON, ClusterTest, uuid7
from commands import PATIENCE, eventually
from document import DOCUMENT, closed

COMPONENTS = closed(DOCUMENT)["components"]
WATCH = f"/v1/watch/default?timeoutMs={PATIENCE * 1000}&"


def messages(stream: http.client.HTTPResponse) -> Iterator[Any]:
    """Yields the data of each event, and checks the event against the OpenAPI file."""
    while lines := list(itertools.takewhile(lambda line: line != b"\n", stream)):
        fields = dict(line.decode()[:-1].split(": ", 1) for line in lines)
        data = json.loads(fields["data"])
        name = "WatchMessage" if data["ok"] else "Error"
        jsonschema.Draft202012Validator(COMPONENTS["schemas"][name] | {"components": COMPONENTS}).validate(data)
        assert (fields["event"], fields.get("id")) == (data.get("event", "failure"), data.get("position"))
        yield data


def news(source: Iterator[Any]) -> Iterator[Any]:
    return (message for message in source if message.get("event") != "progress")


def keys(*events: Any) -> list[str]:
    return [change["key"] for event in events for change in event.get("changes", [])]


class Watches(ClusterTest):
    def open(self, query: str, last: str = "", node: str = "n1", token: str = "") -> http.client.HTTPResponse:
        connection = http.client.HTTPConnection(*self.cluster.address(node), timeout=PATIENCE)
        self.addCleanup(connection.close)
        connection.connect()
        connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 256 << 10)
        connection.request("GET", WATCH + query, headers={
            "Authorization": f"Bearer {token or self.cluster.admin}", "Last-Event-ID": last})
        return self.enterContext(connection.getresponse())

    def put(self, *names: str, value: str = "1", node: str = "n1") -> str:
        """Writes keys in one transaction, and returns its version."""
        steps = [{"op": "put", "key": name, "value": value} for name in names]
        answer = self.ask("POST", "/v1/op", json.dumps({"op": "txn", "then": steps, "timeoutMs": PATIENCE * 1000}),
                          {"Content-Type": "application/json", "Idempotency-Key": uuid7()}, node=node)
        self.assertEqual(answer.status, 200, answer.body)
        return answer.json["version"]

    def spawn(self, *command: Any, **variables: str) -> subprocess.Popen[str]:
        process = self.enterContext(subprocess.Popen(
            ["timeout", str(PATIENCE), *command], env=self.cluster.environment | variables, text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        self.addCleanup(process.terminate)
        return process

    def test_a_python_program_sees_each_change_once_through_a_leader_kill(self) -> None:
        leader = self.cluster.leader()
        other = self.cluster.other_than(leader)
        # One program loses its connection, and the other stays at a node that survives.
        programs = [
            self.spawn(sys.executable, "-I", "-S", ROOT / "Examples/watch.py", "a/",
                       *map(self.cluster.origins.get, nodes), TENON_TOKEN=self.cluster.admin)
            for nodes in ([leader] * 10 + [other], [other])]
        for program in programs:
            self.assertEqual(program.stderr.readline(), "watching\n")
        written = []
        for number in range(60):
            if number == 20:
                killer = self.cluster.background("cluster", "kill", leader, "--dir", self.cluster.folder)
                self.addCleanup(self.cluster.restart, leader)
            if number == 40:
                self.assertEqual(killer.wait(), 0)
            written += [f"a/{number}/debit", f"a/{number}/tally"]
            self.put(*written[-2:], node=other)
        for program in programs:
            lines = itertools.islice(program.stdout, len(written))
            self.assertEqual([json.loads(line)["key"] for line in lines], written)
        self.assertIn("watching\n", programs[0].stderr)

    def test_a_break_within_an_event_loses_none_of_its_changes(self) -> None:
        stream = self.open("prefix=b/")
        last = next(messages(stream))["position"]
        names, value = [f"b/{number:02}" for number in range(50)], "x\r\n\nid: 1\n\n"
        self.put(*names, value=value)
        received = b""
        while b"b/25" not in received:
            received += stream.read(20) or self.fail("the stream has ended")
        stream.close()
        self.assertNotIn(b"\nid:", received.rpartition(b"\n\n")[2])
        _, event, end = news(messages(self.open("prefix=b/&limit=1&after=1", last, "n2")))
        self.assertEqual((keys(event), event["changes"][0]["value"], end["event"]), (names, value, "end"))

    def test_a_transaction_over_two_tablets_is_one_event(self) -> None:
        self.cluster.tenon("tablet", "split", "default", "--at", "z/2")
        start = next(messages(self.open("prefix=z/")))["position"]
        version = self.put("z/1", "z/3")
        _, first, _ = news(messages(self.open("prefix=z/&limit=1", start)))
        self.assertEqual((first["version"], keys(first)), (version, ["z/1", "z/3"]))
        self.put("z/4")
        _, second, _ = news(messages(self.open("prefix=z/&limit=1&inOrder=true", first["position"], "n3")))
        self.assertEqual(keys(second), ["z/4"])
        whole = messages(self.open(f"prefix=z/&limit=1&inOrder=true&after={start}"))
        self.assertEqual(keys(*whole), ["z/1", "z/3"])

    def test_the_position_of_a_quiet_watch_advances(self) -> None:
        source = messages(self.open("key=quiet"))
        start = next(source)["position"]
        self.put("loud")
        later = next(message for message in itertools.islice(source, 20) if message["position"] != start)
        self.assertEqual(later["event"], "progress")

    def test_a_reader_that_pauses_delays_no_other_and_misses_nothing(self) -> None:
        names = [f"c/{number}" for number in range(12)]
        slow, fast = (self.open(f"prefix=c/&limit={len(names)}") for _ in range(2))
        source = news(messages(fast))
        next(source)
        for name in names:
            # JSON makes six bytes of each, so the events exceed the buffers of the sockets.
            self.ask("PUT", f"/v1/kv/default/{name}", bytes(100_000))
            self.assertEqual(keys(next(source)), [name])
        self.assertEqual(keys(*messages(slow)), names)

    def test_a_reader_that_leaves_frees_its_place(self) -> None:
        streams = []
        while len(streams) <= 512 and (stream := self.open("key=d", node="n3")).status == 200:
            streams.append(stream)
        self.assertEqual(stream.status, 503)
        self.put("other", node="n3")
        for stream in streams:
            stream.close()
        eventually(lambda: self.open("key=d", node="n3").status == 200)

    def test_a_position_that_no_header_can_hold_fits_into_a_body(self) -> None:
        def resume(body: Any) -> Any:
            return self.ask("POST", f"{WATCH}key={key}&limit=1", json.dumps(body), {"Content-Type": "application/json"})

        key = "long/".ljust(35_000, "x")
        source = news(messages(self.open(f"key={key}")))
        next(source)
        for value in "1", "2":
            self.put(key, value=value)
        position = next(source)["position"]
        self.assertGreater(len(position), 80 << 10)
        events = news(messages(io.BytesIO(resume({"after": position}).body)))
        self.assertEqual([change["value"] for event in events for change in event.get("changes", [])], ["2"])
        for body in {}, {"after": 7}, {"after": position, "limit": 1}, [position]:
            self.assertEqual(resume(body).status, 400)
        self.assertEqual(resume({"after": "nonsense"}).status, 422)

    def test_errors_before_the_first_event_have_a_status(self) -> None:
        other = next(messages(self.open("prefix=other/")))["position"]
        for query, last, status in [
            ("prefx=a", "", 400), ("key=a&prefix=b", "", 400), ("limit=0", "", 400), ("from=b&to=a", "", 422),
            ("prefix=a", "nonsense", 422), ("prefix=a", other, 422),
        ]:
            self.assertEqual(self.open(query, last).status, status, query)
        self.cluster.tenon("keyspace", "create", "brief", "--retention", "1s")
        path = "/v1/kv/brief/a"
        old = eventually(lambda: self.ask("PUT", path, "1").json.get("version"))
        eventually(lambda: self.ask("PUT", path, "2") and self.ask("GET", f"{path}?at={old}").status == 410)
        eventually(lambda: self.ask("GET", f"/v1/watch/brief?limit=1&after={old}").status == 410)

    def test_a_watch_needs_its_right_from_start_to_end(self) -> None:
        self.cluster.tenon("access", "role", "create", "reader", "--allow", "default:e/ read")
        token, version = self.cluster.token("narrow", "reader"), self.put("e/1")
        source = news(messages(eventually(lambda: (new := self.open("key=e/1", token=token)).status == 200 and new)))
        for query, last in itertools.product(("prefix=e/", "key=f"), ("", version)):
            self.assertEqual(self.open(query, last, token=token).status, 403, query)
        self.assertEqual(self.ask("GET", WATCH, token="").status, 401)
        self.put("e/1")
        self.assertEqual(keys(next(source), next(source)), ["e/1"])
        self.cluster.tenon("access", "revoke", "narrow", "reader")
        self.put("e/1")
        self.assertEqual((next(source).get("error"), next(source, None)), ("denied", None))

    def test_a_pipe_watches_beside_its_other_requests(self) -> None:
        pipe = self.spawn(TENON, "pipe", "--in-flight", "1")
        lines = news(map(json.loads, pipe.stdout))

        def ask(count: int, **request: Any) -> list[Any]:
            print(json.dumps(request | {"timeoutMs": PATIENCE * 1000}), file=pipe.stdin, flush=True)
            return list(itertools.islice(lines, count))

        self.assertEqual(ask(1, id="w", op="watch", prefix="p/")[0]["event"], "start")
        for wrong in {"id": "w"}, {}, {"id": "v", "after": "nonsense"}:
            self.assertEqual(ask(1, op="watch", **wrong)[0]["error"], "invalid")
        self.assertEqual(keys(*ask(2, op="put", key="p/1", value="1", wait=True)), ["p/1"])
        end, answer = ask(2, op="unwatch", watch="w")
        self.assertEqual((end["id"], end["event"], answer["found"]), ("w", "end", True))
        self.assertFalse(ask(1, op="unwatch", watch="w")[0]["found"])
        self.put("p/2")
        ask(1, id="w", op="watch", prefix="p/", after=end["position"], limit=2)
        pipe.stdin.close()
        self.put("p/3")
        self.assertEqual((keys(*lines), pipe.wait()), (["p/2", "p/3"], 0))

    def test_a_pipe_with_a_watch_ends_when_its_output_closes(self) -> None:
        for closes_input in False, True:
            pipe = self.spawn(TENON, "pipe")
            request = {"id": 1, "op": "watch", "key": "never", "timeoutMs": PATIENCE * 1000}
            print(json.dumps(request), file=pipe.stdin, flush=True)
            if closes_input:
                pipe.stdin.close()
            self.assertEqual(json.loads(pipe.stdout.readline())["event"], "start")
            pipe.stdout.close()
            self.assertEqual(pipe.wait(), 0)
