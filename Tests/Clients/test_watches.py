"""Watches with long positions, and with quiet streams: because no key changes, or because their node has stalled."""

import time

from commands import eventually
from conductor import Driver
from harness import OneNodeTest

# After this time, a watch leaves any silent stream.
SILENCE_SECONDS_MAX = 10


class Watches(OneNodeTest):
    def test_a_quiet_watch_reports_its_progress_only_on_request(self) -> None:
        asking, plain = self.drivers(), self.drivers()

        def check(driver: Driver) -> None:
            key, received = f"quiet/{id(driver)}", bytearray()
            proxy = self.proxy()
            proxy.rewrite = lambda piece: received.extend(piece) or piece
            driver.connect(self.cluster, endpoints=[proxy.url])
            self.assertEqual(driver.ask("watch", prefix=key, withProgress=driver in asking), "open")
            driver.send("next")
            eventually(lambda: b"event: progress" in received, what="the node reports its progress")
            # On a busy machine, a watch can connect again and miss a report. So the change must follow the event.
            progress = driver.receive() if driver in asking else None
            self.assertEqual(self.ask("PUT", f"/v1/kv/default/{key}", "1").status, 200)
            if progress:
                self.assertEqual(progress["changes"], [])
                self.assertEqual(driver.ask("end"), "closed")
                self.assertEqual(driver.ask("watch", prefix=key, after=progress["position"]), "open")
                driver.send("next")
            event = driver.receive()
            self.assertEqual(event["changes"], [["put", key, "1"]])

        self.at_once(check, asking + plain)

    def test_a_long_position_travels_in_a_body(self) -> None:
        def check(driver: Driver) -> None:
            key, proxy = f"long/{driver.name}/".ljust(3000, "x"), self.proxy()
            driver.connect(self.cluster, endpoints=[proxy.url])
            self.assertEqual(driver.ask("watch", prefix=key), "open")
            for value in "1", "2":
                self.assertEqual(self.ask("PUT", f"/v1/kv/default/{key}", value).status, 200)
            position = driver.ask("next")["position"]
            self.assertEqual(driver.ask("end"), "closed")
            self.assertEqual(driver.ask("watch", prefix=key, after=position), "open")
            self.assertEqual(driver.ask("next")["changes"], [["put", key, "2"]])
            self.assertGreater(len(position), 8000)
            self.assertFalse(b"Last-Event-ID" in proxy.requests, "a proxy would refuse this header")

        self.at_once(check)

    def test_a_watch_leaves_a_stalled_node_before_the_longest_silence(self) -> None:
        def leaves(driver: Driver) -> bool:
            key, stalling = f"stalled/{driver.name}", self.proxy()
            driver.connect(self.cluster, endpoints=[stalling.url, self.cluster.origins["n1"]])
            self.assertEqual(driver.ask("watch", prefix=key), "open")
            stalling.rewrite = lambda _: b""
            self.assertEqual(self.ask("PUT", f"/v1/kv/default/{key}", "1").status, 200)
            start = time.monotonic()
            self.assertEqual(driver.ask("next")["changes"], [["put", key, "1"]])
            is_early = time.monotonic() - start < SILENCE_SECONDS_MAX
            self.assertEqual(driver.ask("end"), "closed")
            return is_early

        # A busy machine can delay an attempt.
        self.at_once(lambda driver: eventually(lambda: leaves(driver), what="the watch leaves early"))
