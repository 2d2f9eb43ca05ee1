"""The threads and processes around a client: its end, forks, and virtual threads."""

import re
import socket
import sys
from pathlib import Path

from commands import PATIENCE, eventually, run
from conductor import SOURCES, Driver, compiled
from harness import OneNodeTest

FORK_WHILE_LOCKED = """
import gc, os, signal, sys, threading, types, tenon
from concurrent.futures import ThreadPoolExecutor

client = tenon.Client(sys.argv[1:2] * 2, token=sys.argv[2], timeout=int(sys.argv[3]))
keys = client.keyspace("default")
keys.put("forked", "1")
found, left = {}, [client]
while left:
    if id(each := left.pop()) not in found and not isinstance(each, type | types.ModuleType | types.FunctionType):
        found[id(each)] = each
        left += gc.get_referents(each)
for thread in set(threading.enumerate()) - {threading.current_thread()}:
    thread.join()
mutexes = [each for each in found.values() if isinstance(each, type(threading.Lock()) | type(threading.RLock()))]
assert mutexes
ThreadPoolExecutor(1).submit(lambda: [mutex.acquire(blocking=False) for mutex in mutexes]).result()
if os.fork() == 0:
    signal.alarm(int(sys.argv[3]))
    assert keys.get("forked").text == "1"
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda _: keys.put("forked", "2"), range(4)))
    with keys.lock("forked/lock"), keys.watch():
        pass
    client.close()
    os._exit(0)
os._exit(os.wait()[1] != 0)
"""


class Threads(OneNodeTest):
    def test_close_ends_watches_renewals_threads_and_connections(self) -> None:
        def check(driver: Driver) -> None:
            proxies = self.proxy(), self.proxy()
            driver.connect(self.cluster, endpoints=[proxy.url for proxy in proxies])
            self.assertIsInstance(driver.ask("lock", key=f"{self.id()}/{driver.name}", leaseMs=3_600_000, waitMs=0), str)
            for _ in "unread", "waiting":
                self.assertEqual(driver.ask("watch", prefix="quiet/"), "open")
            self.assertIsNone(driver.ask("next", closeClientAfterMs=100))
            eventually(lambda: driver.ask("threads") == [], what="the threads have ended")
            eventually(lambda: not any(proxy.connections for proxy in proxies), what="the connections are closed")
            self.assert_fails(driver.ask("put", key="a", value="1"), "invalid")
            self.assertEqual(driver.ask("end"), "closed")
            self.assertIsNone(driver.ask("next"))
            self.assertEqual(driver.ask("end"), "closed")
            self.assertIs(driver.ask("isHeld"), False)
            self.assertEqual(driver.ask("end"), "closed")

        self.at_once(check)

    def test_close_ends_a_running_write_and_keeps_its_doubt(self) -> None:
        def check(driver: Driver) -> None:
            proxy = self.proxy()
            proxy.rewrite = lambda piece: b"" if proxy.requests else piece

            def is_in_doubt() -> bool:
                proxy.requests.clear()
                driver.connect(self.cluster, endpoints=[proxy.url])
                answer = driver.ask("put", key="a", value="1", closeClientAfterMs=300)
                self.assertEqual(answer["error"], "invalid")
                return answer["outcome"] == "unknown"

            # On a busy machine, the end can come before the request.
            eventually(is_in_doubt, what="the write has an unknown outcome")

        self.at_once(check)

    def test_close_leaves_no_doubt_about_a_write_that_waits_for_the_epoch(self) -> None:
        silent = f"http://127.0.0.1:{self.enterContext(socket.create_server(('127.0.0.1', 0))).getsockname()[1]}"

        def is_definite(driver: Driver) -> bool:
            driver.connect(self.cluster, endpoints=[self.cluster.origins["n1"], silent])
            answer = driver.ask("put", key="a", value="1", closeClientAfterMs=400)
            return isinstance(answer, dict) and (answer["error"], answer["outcome"]) == ("invalid", "notApplied")

        # On a busy machine, the end can come after the request.
        self.at_once(lambda driver: eventually(lambda: is_definite(driver), what="the write is not applied"))

    def test_a_forked_python_process_needs_no_mutex_of_its_parent(self) -> None:
        words = self.cluster.origins["n1"], self.cluster.admin, PATIENCE
        run(sys.executable, "-c", FORK_WHILE_LOCKED, *words, cwd=SOURCES["Python"])

    def test_java_has_no_monitor_that_could_pin_a_virtual_thread(self) -> None:
        classes = [file for file in Path(compiled(SOURCES["Java"]), "tenon").iterdir() if "Driver" not in file.name]
        code = run("javap", "-J-XX:TieredStopAtLevel=1", "-p", "-c", *classes).stdout
        self.assertIn("class tenon.Watch", code)
        self.assertEqual(re.findall(r".*\b(?:synchronized|monitorenter)\b.*", code), [])


class ThreadsWithFrames(OneNodeTest):
    passes_frames = True
    test_close_ends_all = Threads.test_close_ends_watches_renewals_threads_and_connections
    test_close_keeps_a_doubt = Threads.test_close_ends_a_running_write_and_keeps_its_doubt
