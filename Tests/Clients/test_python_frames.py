"""The transport in frames: shared connections, hints, the fallback to HTTP, interrupts and wrong answers."""

import asyncio
import concurrent.futures
import contextlib
import importlib
import random
import signal
import struct
import threading
import time
import unittest
import warnings
from unittest import mock

from commands import PATIENCE, eventually
from conductor import DriverTest
from harness import refusal
from proxy import ANSWER_HEAD, GET, PUT, Losses, Proxy, as_frame
from python_library import PythonTest, tenon

codec = importlib.import_module("tenon._frames.codec")
leaders = importlib.import_module("tenon._core.leaders")
BadAnswer = importlib.import_module("tenon._http.reader").BadAnswer


def answer_frame(number: int, form: int, body: bytes, hint: bytes = b"") -> bytes:
    return ANSWER_HEAD.pack(ANSWER_HEAD.size - 4 + len(hint + body), number, 200, form, 1, 2500, len(hint)) + hint + body


class Codec(unittest.TestCase):
    ROWS = b'\0\0\0\x0b{"ok":true}' + struct.pack(">I2Q4I", 2, 7, 8, 1, 2, 3, 0) + b"a12bcd"
    FRAME = answer_frame(5, 2, ROWS, hint=struct.pack(">QI", 3, 1) + b"an")

    def test_rows_and_a_hint_are_read(self) -> None:
        answer = codec.decode(self.FRAME)
        self.assertEqual(answer.rows, [tenon.Item(b"a", b"12", 7), tenon.Item(b"bcd", b"", 8)])
        self.assertEqual((answer.hint, answer.epoch, answer.time), ((3, b"a", b"n"), 1, 2.5))

    def test_frames_can_arrive_in_pieces_of_any_size(self) -> None:
        stream = self.FRAME * 3
        for size in range(1, len(stream)):
            splitter = codec.Splitter()
            frames = [frame for at in range(0, len(stream), size) for frame in splitter.feed(stream[at : at + size])]
            self.assertEqual(frames, [(5, self.FRAME)] * 3)

    def test_each_truncation_is_refused_and_no_flipped_bit_raises_another_error(self) -> None:
        for size in range(len(self.FRAME)):
            self.assertRaises(BadAnswer, codec.decode, self.FRAME[:size])
        for bit in range(8 * len(self.FRAME)):
            changed = (int.from_bytes(self.FRAME) ^ 1 << bit).to_bytes(len(self.FRAME))
            with contextlib.suppress(BadAnswer):
                for _, frame in codec.Splitter().feed(changed):
                    codec.decode(frame)

    def test_a_frame_past_the_limit_is_refused_at_once(self) -> None:
        self.assertRaises(BadAnswer, codec.Splitter().feed, struct.pack(">II", 1 << 30, 1))


class Hints(unittest.TestCase):
    def test_a_new_hint_replaces_all_that_overlap_it(self) -> None:
        known, model, dice = leaders.Leaders(), [], random.Random(1)
        for number in range(1, 500):
            start, end = sorted(dice.sample(range(12), 2))
            model = [each for each in model if each[2] <= start or end <= each[1]] + [(number, start, end)]
            known.note("a", leaders.Hint(number, bytes([start]), bytes([end]) if end < 11 else b""))
            for key in range(11):
                expected = next((leader for leader, first, last in model if first <= key < last), None)
                self.assertEqual((hint := known.of("a", bytes([key]))) and hint.leader, expected)

    def test_the_hints_are_bounded(self) -> None:
        known = leaders.Leaders()
        with mock.patch.object(leaders, "HINTS_MAX", 10):
            for name in "abcdefghijklmnopqrstuvwxyz":
                known.note(name, leaders.Hint(1, b"", b""))
        self.assertEqual([known.of(name, b"key") is None for name in "az"], [True, False])


class Frames(PythonTest):
    def in_threads(self, count: int, work) -> list[object]:
        with concurrent.futures.ThreadPoolExecutor(count) as pool:
            return list(pool.map(work, range(count)))

    def write_and_read(self, keys, rounds: int, size: int = 1) -> None:
        def work(thread: int) -> None:
            for number in range(rounds):
                key, value = (self.name, thread), b"%d/%d" % (thread, number) * size
                version = keys.put(key, value)
                self.assertTrue(keys.get(key) == tenon.Item(tenon.pack(key), value, version))

        self.in_threads(16, work)

    def test_all_callers_share_one_connection(self) -> None:
        proxy, keys = self.observed()
        self.write_and_read(keys, 20)
        self.assertEqual((proxy.upgrades, proxy.connections), (1, 1))
        self.assertEqual({frame.kind for frame in proxy.frames}, {GET, PUT})
        self.assertEqual((keys.put(self.name, b"") > 0, keys.get(self.name).value, keys.get("absent")), (True, b"", None))

    def test_a_scan_continues_over_several_frames(self) -> None:
        self.keys.transaction(lambda tx: [tx.put((self.name, number), str(number)) for number in range(2500)])
        for limit in None, 2200:
            items = self.keys.scan(tenon.Range.prefix((self.name,)), limit=limit)
            self.assertEqual([int(item.value) for item in items], list(range(limit or 2500)))

    def test_large_values_share_a_connection_with_tls(self) -> None:
        url = self.cluster.origins["n1"].replace("http:", "https:")
        keys = self.connect(url, ca=self.cluster.folder / "certs/admin/ca.pem").keyspace("default")
        self.write_and_read(keys, 20)
        self.write_and_read(keys, 1, size=400_000)
        keys.delete_range(tenon.Range.prefix((self.name,)))

    def test_each_write_runs_once_although_connections_break(self) -> None:
        proxy, keys = self.observed()
        proxy.fate = Losses(11)
        sums = self.in_threads(8, lambda _: [keys.add(self.name, 1) for _ in range(15)])
        self.assertEqual(sorted(each for part in sums for each in part), list(range(1, 121)))

    def test_a_connection_that_has_fallen_silent_is_replaced(self) -> None:
        proxy, keys = self.observed(timeout=10)
        keys.get("absent")
        proxy.rewrite = lambda piece: piece if proxy.upgrades > 1 else b""
        self.assertEqual(keys.add(self.name, 1), 1)
        eventually(lambda: proxy.connections == 1)

    def test_an_ended_connection_leaves_no_doubt(self) -> None:
        proxy, keys = self.observed()
        keys.get("absent")
        proxy.hang_up()
        time.sleep(0.2)
        with self.assertRaises(tenon.Invalid) as caught:
            keys.put(self.name, "1", expires_in=0)
        self.assertIs(caught.exception.outcome, tenon.Outcome.NOT_APPLIED)

    def test_the_last_words_of_a_node_leave_a_write_in_doubt(self) -> None:
        proxy, keys = self.observed(timeout=0.5)
        proxy.fate = lambda _: as_frame(refusal(401, "denied", message="the token has expired"), 0)
        with self.assertRaises(tenon.Unavailable) as caught:
            keys.put(self.name, "1")
        self.assertIs(caught.exception.outcome, tenon.Outcome.UNKNOWN)

    def test_a_client_uses_http_until_the_upgrade_works(self) -> None:
        proxy, keys = self.observed()
        proxy.passes_frames = False
        self.write_and_read(keys, 1)
        self.assertEqual(len(list(keys.scan(tenon.Range.prefix((self.name,))))), 16)
        self.assertEqual(proxy.frames, [])
        self.assertLess(proxy.upgrades, 8)
        proxy.passes_frames = True
        eventually(lambda: keys.get("absent") or proxy.frames, what="the client tries again")

    def test_a_put_runs_once_although_its_transport_changes(self) -> None:
        proxy, keys = self.observed()

        def lose(_: bytes) -> bytes | None:
            if not proxy.passes_frames:
                return None
            proxy.passes_frames = False
            self.keys.put(self.name, "newer")
            return b""

        proxy.fate = lose
        keys.put(self.name, "older")
        self.assertEqual(self.keys.get(self.name).text, "newer")


class AsyncFrames(Frames):
    uses_asyncio = True


class Interrupts(PythonTest):
    def on_alarm(self, handler) -> None:
        self.addCleanup(signal.signal, signal.SIGALRM, signal.signal(signal.SIGALRM, handler))
        self.addCleanup(signal.setitimer, signal.ITIMER_REAL, 0)

    def test_exceptions_of_a_signal_handler_leak_no_turn_and_mix_no_answers(self) -> None:
        def interrupt(*_: object) -> None:
            raise KeyboardInterrupt

        def read_on() -> None:
            while not is_over.is_set():
                self.assertEqual(keys.get((self.name, "other")).text, "other")

        # The garbage collector closes a connection that an interrupt has left half open.
        warnings.simplefilter("ignore", ResourceWarning)
        self.enterContext(mock.patch("tenon._core.turns.TURNS_MAX", 2))
        keys, is_over = self.connect(timeout=10).keyspace("default"), threading.Event()
        for name in "own", "other":
            keys.put((self.name, name), name)
        self.on_alarm(interrupt)
        pool = self.enterContext(concurrent.futures.ThreadPoolExecutor(1))
        self.addCleanup(is_over.set)
        other = pool.submit(read_on)
        for _ in range(300):
            with contextlib.suppress(KeyboardInterrupt):
                signal.setitimer(signal.ITIMER_REAL, random.uniform(1e-5, 2e-3))
                while signal.getitimer(signal.ITIMER_REAL)[0]:
                    self.assertEqual(keys.get((self.name, "own")).text, "own")
                time.sleep(0.01)
        is_over.set()
        other.result()
        self.assertEqual(keys._calls.sender._turns._holders, set())

    def test_a_signal_handler_can_call_while_its_thread_waits_for_an_answer(self) -> None:
        proxy, keys = self.observed()
        has_called = threading.Event()

        def stall_once(_: bytes) -> None:
            proxy.fate = lambda _: None
            signal.setitimer(signal.ITIMER_REAL, 0.01)
            has_called.wait(PATIENCE)

        self.on_alarm(lambda *_: (keys.put(self.name, "1"), has_called.set()))
        proxy.fate = stall_once
        self.assertIsNone(keys.get("absent"))
        self.assertEqual(proxy.upgrades, 1)

    def test_cancelled_tasks_leave_the_connection_to_the_others(self) -> None:
        async def main() -> list[int]:
            async with tenon.AsyncClient([proxy.url], token=self.cluster.admin, timeout=PATIENCE) as client:
                keys = client.keyspace("default")
                await keys.get("absent")
                doomed = [asyncio.create_task(keys.get("absent")) for _ in range(20)]
                adding = asyncio.gather(*(keys.add(self.name, 1) for _ in range(200)))
                await asyncio.sleep(0)
                for task in doomed:
                    task.cancel()
                return await adding

        proxy = self.proxy()
        self.assertEqual((sorted(asyncio.run(main())), proxy.upgrades), (list(range(1, 201)), 1))

    def test_an_asyncio_client_serves_one_loop_after_another(self) -> None:
        proxy = self.proxy()
        client = tenon.AsyncClient([proxy.url], token=self.cluster.admin, timeout=1)
        self.assertEqual([asyncio.run(client.keyspace("default").add(self.name, 1)) for _ in range(2)], [1, 2])
        asyncio.run(client.close())
        eventually(lambda: proxy.connections == 0)


class Leaders(DriverTest):
    def test_calls_go_to_the_leader_until_it_fails(self) -> None:
        leader = self.cluster.leader()
        proxies = {
            node: self.enterContext(contextlib.closing(Proxy(self.cluster.address(node), lambda _: None)))
            for node in sorted(self.cluster.origins, key=lambda node: node == leader)
        }
        urls = [proxy.url for proxy in proxies.values()]
        keys = self.enterContext(tenon.Client(urls, token=self.cluster.admin, timeout=PATIENCE)).keyspace("default")

        def reaches_only_the_leader() -> bool:
            for proxy in proxies.values():
                proxy.frames.clear()
            keys.put("a", "1")
            keys.transaction(lambda tx: tx.put("a", tx.get("a").value))
            keys.page(tenon.Range.prefix("a"), 1)
            return [node for node, proxy in proxies.items() if proxy.frames] == [self.cluster.leader()]

        eventually(reaches_only_the_leader)
        silent = proxies[self.cluster.leader()]
        silent.frames.clear()
        silent.rewrite = lambda _: b""
        self.assertEqual([keys.add("a", 1) for _ in range(20)], list(range(2, 22)))
        self.assertLessEqual(len(silent.requests.split(b'"op":"add"')), 3)
