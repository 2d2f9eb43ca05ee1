"""The parts that only the libraries over HTTP have: TLS, tokens and proxies."""

import contextlib
import json
import os
import re
import ssl
import sys
import threading

from commands import PATIENCE, eventually, free_port, run
from conductor import HERE, SOURCES, DriverTest, Performance, Scenario, compiled
from harness import LibraryTest, OneNodeTest, refusal, reply
from proxy import Proxy


class HTTP(DriverTest, LibraryTest):
    def play(self, lines: str) -> None:
        """Plays a scenario that the driver of Swift has no commands for."""
        drivers = self.drivers()
        for driver in drivers:
            driver.connect(self.cluster)
        for driver, other in zip(drivers, drivers[1:] + drivers[:1], strict=True):
            with self.subTest(driver.name):
                Performance(self.cluster, driver, other).play(Scenario("", [], list(map(str.strip, lines.strip().splitlines()))))

    def assert_put_is_refused(self, driver, value: str, error: str) -> None:
        def definite():
            answer = driver.ask("put", key="refused", value=value)
            self.assertEqual(answer["error"], error, answer)
            return answer["outcome"] == "notApplied"

        # On a busy machine, an attempt can time out. The outcome is then rightly unknown.
        eventually(definite, what=f"{driver.name} knows that its put was refused")

    def test_tls_checks_the_node_and_presents_the_client_certificate(self) -> None:
        folder = self.cluster.folder / "certs"
        self.cluster.tenon("cert", "client", "shop")
        files = {"ca": f"{folder}/shop/ca.pem", "certificate": [f"{folder}/shop/client.pem", f"{folder}/shop/client.key"]}
        nodes = [origin.replace("http:", "https:") for origin in self.cluster.origins.values()]
        # On loopback, a node demands no certificate.
        demanding = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=files["ca"])
        demanding.verify_mode = ssl.CERT_REQUIRED
        demanding.load_cert_chain(folder / "n1/node.pem", folder / "n1/node.key")
        front = self.proxy(tls=demanding).url
        for driver in self.drivers():
            key = f"tls/{driver.name}"
            for count, (endpoints, given) in enumerate([(nodes, files), (nodes, {"ca": files["ca"]}), ([front], files)], 1):
                driver.connect(self.cluster, endpoints=endpoints, **given)
                self.assertEqual(driver.ask("watch", prefix=key), "open")
                self.assertEqual(driver.ask("add", key=key, amount=1), count)
                self.assertEqual(driver.ask("next")["changes"], [["put", key, str(count)]])
                self.assertEqual(driver.ask("end"), "closed")
            driver.connect(self.cluster, endpoints=[front], ca=files["ca"])
            self.assert_fails(driver.ask("get", key=key), "denied")
            # The system does not trust the cluster's authority.
            driver.connect(self.cluster, endpoints=nodes)
            self.assert_fails(driver.ask("add", key=key, amount=1), "denied")
            # The node's certificate does not name this address.
            with contextlib.closing(Proxy(self.cluster.address("n1"), lambda _: None, demanding, "127.0.0.9")) as misnamed:
                driver.connect(self.cluster, endpoints=[misnamed.url], **files)
                self.assert_fails(driver.ask("add", key=key, amount=1), "denied")

    def run_java(self, statements: str, *options: str) -> list[str]:
        """Runs statements, and returns the printed lines. `attempt` prints the message of a refusal."""
        file = self.cluster.folder / "Main.java"
        file.write_text(f"""import java.util.*; import tenon.*;
            class Main {{
              public static void main(String[] words) {{ {statements} }}
              static void attempt(Runnable work) {{
                try {{ work.run(); System.out.println("accepted"); }}
                catch (IllegalArgumentException | TenonException error) {{ System.out.println(error.getMessage()); }}
              }}
            }}""")
        words = self.cluster.origins["n1"], self.cluster.admin
        return run("java", "-XX:TieredStopAtLevel=1", *options, "-cp", compiled(SOURCES["Java"]), file, *words).stdout.splitlines()

    def test_plain_http_beyond_loopback_needs_an_option(self) -> None:
        # No client makes a call, so none connects.
        hosts = self.folder() / "hosts"
        hosts.write_text("127.0.0.1 localhost\n127.0.0.1 mixed.invalid\n192.0.2.1 mixed.invalid\n")
        own = ["http://127.0.0.1:1", "http://127.8.9.255:1/tenon", "http://localhost:1", "http://[::1]:1", "https://node.invalid"]
        foreign = ["http://192.0.2.1:1", "http://127.0.0.1.invalid", "http://localhost.invalid", "http://[2001:db8::1]:1", "http://mixed.invalid"]
        secret = ["https://shop:secret@node.invalid", "http://127.0.0.1:secret@node.invalid", "secret"]
        urls = own + foreign + secret
        program = """if True:
            import hosts, sys, tenon
            hosts.install()
            for url in sys.argv[1:]:
                try:
                    tenon.Client(["http://127.0.0.1:1", url], token="secret")
                    print("accepted")
                except ValueError as error:
                    print(error)
            tenon.Client(["http://192.0.2.1:1"], token="secret", allow_plain_http=True)"""
        environment = os.environ | {"HOSTS_FILE": str(hosts), "PYTHONPATH": str(HERE)}
        of_python = run(sys.executable, "-c", program, *urls, cwd=SOURCES["Python"], env=environment).stdout.splitlines()
        of_java = self.run_java(f"""
            for (String url : List.of({json.dumps(urls)[1:-1]})) attempt(() -> new Tenon(List.of("http://127.0.0.1:1", url), "secret"));
            Tenon.allowingPlainHttp(List.of("http://192.0.2.1:1"), "secret");""", f"-Djdk.net.hosts.file={hosts}")
        expected = ["accepted"] * len(own) + ["in clear text"] * len(foreign) + ["must be"] * len(secret)
        for lines in of_python, of_java:
            for line, words in zip(lines, expected, strict=True):
                self.assertIn(words, line)
                self.assertNotIn("secret", line)

    def test_python_does_not_read_a_text_as_several_keys(self) -> None:
        program = """if True:
            import tenon
            try:
                tenon.Client(["http://127.0.0.1:1"], token="secret", timeout=0.1).keyspace("default").get_many("ab")
            except TypeError as error:
                print(error)"""
        self.assertIn("pass a list", run(sys.executable, "-c", program, cwd=SOURCES["Python"]).stdout)

    def test_java_refuses_text_that_utf8_would_change(self) -> None:
        *halves, whole, binary = self.run_java(r"""
            var keys = new Tenon(List.of(words[0]), words[1]).keyspace("default");
            String half = "shop\uD83D";
            attempt(() -> keys.put(half, "1"));
            attempt(() -> keys.put("half", half));
            attempt(() -> Tuple.pack("name", List.of(half)));
            attempt(() -> Range.prefix(half));
            attempt(() -> keys.once(Bytes.of("half"), Map.of("to", half), null, tx -> 1));
            attempt(() -> keys.once(Bytes.of("half"), 1, null, tx -> half));
            attempt(() -> Tuple.pack(half + "\uDE00"));
            attempt(() -> new Item(Bytes.of("a"), Bytes.of(new byte[] {-1}), 1).text());""")
        self.assertEqual(["half a surrogate pair" in line for line in halves], [True] * 6, halves)
        self.assertEqual(whole, "accepted")
        self.assertIn("MALFORMED_VALUE", binary)

    def test_a_scan_that_fits_into_a_page_is_one_request(self) -> None:
        proxy = self.proxy()
        for driver in self.drivers():
            driver.connect(self.cluster, endpoints=[proxy.url])

            def is_one_request(driver=driver) -> bool:
                proxy.requests.clear()
                self.assertEqual(driver.ask("scan", prefix="unused/"), [])
                return proxy.requests.count(b" HTTP/1.1") == 1

            # On a busy machine, an attempt can time out.
            eventually(is_one_request, what=f"{driver.name} sends one request")

    def test_a_client_leaves_a_running_node_when_another_names_a_newer_epoch(self) -> None:
        for driver in self.drivers():
            with self.subTest(driver.name):
                survivor = self.proxy()
                driver.connect(self.cluster, endpoints=[self.cluster.origins["n1"], survivor.url])
                eventually(lambda driver=driver: driver.ask("watch", prefix="quiet/", timeoutMs=1000) == "open")
                survivor.epoch_fate = lambda _: reply(200, '{"ok":true}', f"Tenon-Epoch: {1 << 31}\r\n")
                self.assert_fails(driver.ask("next"), "unavailable")
                self.assertEqual(driver.ask("put", key="ended", value="1", timeoutMs=500)["error"], "unavailable")
                self.assertEqual(self.ask("GET", "/v1/kv/default/ended").status, 404)
                self.assertEqual(driver.ask("end"), "closed")

    def test_a_token_without_the_right_is_denied(self) -> None:
        for driver in self.drivers():
            for token in "wrong", self.cluster.monitor + "\n":
                driver.connect(self.cluster, token=token)
                self.assert_put_is_refused(driver, "1", "denied")
                self.assert_fails(driver.ask("watch", prefix="a"), "denied")

    def test_a_write_that_reaches_no_node_is_not_applied(self) -> None:
        nowhere = f"http://127.0.0.1:{free_port()}"
        for driver in self.drivers():
            driver.connect(self.cluster, endpoints=[nowhere], timeoutMs=200)
            self.assert_fails(driver.ask("put", key="a", value="1"), "unavailable")
            driver.connect(self.cluster, endpoints=[nowhere, self.cluster.origins["n2"]])
            self.assertEqual(driver.ask("add", key=f"next/{driver.name}", amount=1), 1)

    def test_only_a_definite_answer_ends_a_doubt(self) -> None:
        for driver in self.drivers():
            for fates, error, outcome in [
                ([refusal(503, "unavailable"), refusal(507, "diskFull")], "diskFull", "notApplied"),
                ([b"", refusal(507, "diskFull")], "diskFull", "unknown"),
                ([reply(503, "<html>"), refusal(403, "denied")], "denied", "unknown"),
                ([reply(200, "{}"), refusal(429, "overloaded"), refusal(403, "denied")], "denied", "unknown"),
                ([b"", refusal(412, "conditionFailed")], "conditionFailed", "notApplied"),
            ]:
                self.assert_put_ends(driver, fates, error, outcome)

    def test_a_proxy_can_send_an_answer_in_chunks(self) -> None:
        body = '{"ok":true,"items":[{"found":true,"value":"é","version":"1"}]}'.encode()
        chunks = b"".join(b"1;name\r\n%c\r\n" % byte for byte in body) + b"0\r\nTrailer: 1\r\n\r\n"
        proxy = self.proxy(lambda _: b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n" + chunks)
        for driver in self.drivers():
            driver.connect(self.cluster, endpoints=[proxy.url])
            self.assertEqual(driver.ask("get", key="a"), "é")

    def test_a_connection_that_the_node_has_closed_as_idle_leaves_no_doubt(self) -> None:
        proxy = self.proxy()

        def is_definite(driver) -> bool:
            driver.connect(self.cluster, endpoints=[proxy.url])
            self.assertIsNone(driver.ask("get", key="absent"))
            proxy.hang_up()
            driver.ask("idle", ms=100_000)
            answer = driver.ask("put", key="a", value="1", expiresInMs=0)
            return (answer["error"], answer["outcome"]) == ("invalid", "notApplied")

        for driver in self.drivers():
            with self.subTest(driver.name):
                eventually(lambda driver=driver: is_definite(driver), what="the refusal is definite", pause=1)

    def test_large_values_span_pages_and_have_a_limit(self) -> None:
        values = [letter * (3 << 20) for letter in "abcd"]
        for driver in self.drivers():
            driver.connect(self.cluster)
            for value in values:
                self.assertIsInstance(driver.ask("put", key=f"large/{value[0]}", value=value), str)
            self.assertTrue(driver.ask("scan", prefix="large/") == values)
            self.assertEqual(driver.ask("transaction"), "run")
            self.assertTrue(driver.ask("scan", prefix="large/", reverse=True) == values[::-1])
            self.assertEqual(driver.ask("commit"), "done")
            for mebibytes in 5, 10:
                self.assert_put_is_refused(driver, "x" * (mebibytes << 20), "tooLarge")

    def test_a_large_closure_tells_a_conflict_from_a_lost_lock(self) -> None:
        self.play("""
            fill {"prefix":"many/","count":2100}
            lock {"key":"lock","leaseMs":600000,"waitMs":0}
              transaction {"guarded":true} -> "run"
                scan {"prefix":"many/"}
                other put {"key":"many/0","value":"changed"}
                put {"key":"a","value":"1"}
              commit -> "run"
                scan {"prefix":"many/"}
                other put {"key":"lock","value":"thief"}
                add {"key":"a","amount":1,"max":0}
              commit -> {"error":"lockLost","outcome":"notApplied","failedKey":"lock"}
            end -> "closed"
        """)

    def test_an_interrupt_ends_a_closure_whose_reads_are_outdated(self) -> None:
        self.play("""
            transaction -> "run"
              getMany {"keys":["a","z"]} -> [null,null]
              other put {"key":"a","value":"1"}
            throw {"interrupt":true} -> "interrupted"
        """)

    def test_a_short_lease_outlasts_a_silent_node(self) -> None:
        def outlasts(driver) -> bool:
            is_over = threading.Event()

            def withhold_renewals(_: bytes) -> None:
                if b"PUT " in first.requests:
                    is_over.wait()

            first, second = self.proxy(withhold_renewals), self.proxy()
            driver.connect(self.cluster, endpoints=[first.url, second.url])
            self.assertIsInstance(driver.ask("lock", key=f"short/{driver.name}", leaseMs=2000, waitMs=PATIENCE * 1000), str)
            eventually(lambda: second.requests.count(b"PUT ") >= 3 or not driver.ask("isHeld"))
            is_over.set()
            limits = re.findall(rb"PUT \S+timeoutMs=(\d+)", bytes(first.requests + second.requests))
            is_held = driver.ask("end") == "closed"
            self.assertLessEqual(max(map(int, limits), default=0), 2000 / 5)
            return is_held

        for driver in self.drivers():
            with self.subTest(driver.name):
                # A busy machine can cost a lease. The next attempt takes a new lock.
                eventually(lambda driver=driver: outlasts(driver), what="the second node renews the lock")

    def test_a_holder_learns_that_its_renewal_has_failed(self) -> None:
        for driver in self.drivers():
            driver.connect(self.cluster)
            self.assertIsInstance(driver.ask("lock", key=f"lock/{driver.name}", leaseMs=1000, waitMs=PATIENCE * 1000), str)
            self.assertIsInstance(driver.ask("put", key=f"lock/{driver.name}", value="thief"), str)
            eventually(lambda driver=driver: driver.ask("isHeld") is False, what="the holder notices the loss")
            self.assert_fails(driver.ask("end"), "lockLost", "unknown")

    def test_a_holder_learns_that_its_release_is_denied(self) -> None:
        proxy = self.proxy(lambda _: refusal(403, "denied") if b"DELETE " in proxy.requests else None)
        for driver in self.drivers():
            proxy.requests.clear()
            driver.connect(self.cluster, endpoints=[proxy.url])
            self.assertIsInstance(driver.ask("lock", key=f"held/{driver.name}", leaseMs=600_000, waitMs=PATIENCE * 1000), str)
            self.assertIn("'denied'", str(driver.ask("end")))

    def test_python_refuses_a_function_that_does_not_run_when_it_is_called(self) -> None:
        program = """if True:
            import sys, tenon, unittest
            keys = tenon.Client(sys.argv[1:2], token=sys.argv[2]).keyspace("default")
            async def coroutine(tx):
                tx.put("never", "1")
            for work in coroutine, lambda tx: (tx.put(key, "1") for key in "ab"):
                unittest.TestCase().assertRaises(TypeError, keys.transaction, work)
                unittest.TestCase().assertRaises(TypeError, keys.once, "unused", 1, work)"""
        run(sys.executable, "-c", program, self.cluster.origins["n1"], self.cluster.admin, cwd=SOURCES["Python"])

    def test_a_forked_python_process_has_its_own_connections(self) -> None:
        program = """if True:
            import os, sys, tenon
            keys = tenon.Client(sys.argv[1:2], token=sys.argv[2], timeout=int(sys.argv[3])).keyspace("default")
            keys.put("fork", "the connection exists")
            child = os.fork()
            for number in map(str, range(100)):
                keys.put(f"fork/{child}", number)
                assert keys.get(f"fork/{child}").text == number
            sys.exit(child and os.wait()[1] != 0)"""
        run(sys.executable, "-c", program, self.cluster.origins["n1"], self.cluster.admin, PATIENCE, cwd=SOURCES["Python"])

    def test_a_forked_python_process_leaves_the_lock_and_the_watch_to_its_parent(self) -> None:
        program = """if True:
            import os, sys, tenon, unittest
            keys = tenon.Client(sys.argv[1:2], token=sys.argv[2], timeout=int(sys.argv[3])).keyspace("default")
            with keys.lock("forked/lock", lease=600) as lock, keys.watch(tenon.Range.only("forked/key")) as watch:
                keys.put("forked/key", "1")
                if os.fork() == 0:
                    unittest.TestCase().assertRaises(tenon.Invalid, next, watch)
                    sys.exit(lock.is_held)
                assert os.wait()[1] == 0
                assert keys.get("forked/lock").text == lock.holder
                assert next(watch).changes == [tenon.Put(b"forked/key", b"1")]
            assert keys.get("forked/lock") is None"""
        run(sys.executable, "-c", program, self.cluster.origins["n1"], self.cluster.admin, PATIENCE, cwd=SOURCES["Python"])

    def test_a_signal_handler_can_close_a_waiting_python_watch(self) -> None:
        driver = self.start("Python")
        driver.connect(self.cluster)
        self.assertEqual(driver.ask("watch", prefix="quiet/"), "open")
        self.assertIsNone(driver.ask("next", signalAfterMs=100))
        self.assertEqual(driver.ask("end"), "closed")

    def test_another_thread_can_close_a_waiting_watch(self) -> None:
        for driver in self.drivers():
            driver.connect(self.cluster)
            self.assertEqual(driver.ask("watch", prefix="quiet/"), "open")
            self.assertIsNone(driver.ask("next", closeAfterMs=100))
            self.assertEqual(driver.ask("end"), "closed")


class ErrorsInFrames(OneNodeTest):
    passes_frames = True
    test_only_a_definite_answer_ends_a_doubt = HTTP.test_only_a_definite_answer_ends_a_doubt
    test_an_idle_connection_leaves_no_doubt = HTTP.test_a_connection_that_the_node_has_closed_as_idle_leaves_no_doubt
