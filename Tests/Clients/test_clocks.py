"""Wrong clocks of clients and proxies, and the times in idempotency keys (Rule S3)."""

import email.utils
import re
import time
from collections.abc import Callable

from commands import eventually
from conductor import SOURCES, Driver, started
from harness import OneNodeTest, refusal, reply
from surroundings import WallClock

# A node refuses a key that is older than 600 s, or more than 1 s ahead.
SLOW, FAST = -720, 3600


def ahead(lead: float) -> Callable[[], bytes]:
    """Returns a refusal by a node whose clock is `lead` seconds behind."""

    message = "the Idempotency-Key is ahead of the cluster's time"
    return lambda: refusal(422, "invalid", f"Tenon-Time: {int(time.time() - lead)}\r\n", message)


def with_date(piece: bytes, lead: int) -> bytes:
    """Replaces the header Date, as a proxy does whose clock is `lead` seconds ahead."""
    date = email.utils.formatdate(time.time() + lead, usegmt=True)
    return re.sub(rb"(?im)^Date: [^\r]*", f"Date: {date}".encode(), piece)


def of_older_node(piece: bytes) -> bytes:
    return re.sub(rb"(?im)^Tenon-Time: .*\n", b"", piece)


class Clocks(OneNodeTest):
    def skewed(self, lead: int) -> tuple[list[Driver], Callable[[int], None]]:
        """Returns drivers whose wall clocks are `lead` seconds ahead, and a function that lets these clocks jump."""
        clock = WallClock(self.folder())
        drivers = [self.enterContext(started(name, **clock.environment(name))) for name in SOURCES]
        for driver in drivers:
            driver.connect(self.cluster)
        clock.jump(lead, *drivers)
        return drivers, lambda seconds: clock.jump(seconds, *drivers)

    def assert_writes(self, driver: Driver, rewrite: Callable[[bytes], bytes], refusals_max: int = 0) -> None:
        """Writes with a new client, through a proxy that rewrites the answers."""
        answers: list[bytes] = []
        proxy = self.proxy(answers.append)
        proxy.rewrite = rewrite

        def writes() -> bool:
            answers.clear()
            driver.connect(self.cluster, endpoints=[proxy.url])
            self.assertIsInstance(driver.ask("put", key=driver.name, value="0"), str)
            self.assertEqual([driver.ask("add", key=driver.name, amount=1) for _ in range(4)], [1, 2, 3, 4])
            return sum(answer.startswith(b"HTTP/1.1 422") for answer in answers) <= refusals_max

        # If an attempt times out on a busy machine, its key must stay, and the call can fail.
        eventually(writes, what="a client writes", despite=(AssertionError,), pause=1)

    def assert_any_proxy_suits(self, driver: Driver) -> None:
        for lead in 0, 5, SLOW, FAST:
            self.assert_writes(driver, lambda piece, lead=lead: with_date(piece, lead))

    def test_the_clock_of_a_proxy_stops_no_write(self) -> None:
        self.at_once(self.assert_any_proxy_suits)

    def test_a_slow_clock_stops_no_write_behind_any_proxy(self) -> None:
        self.at_once(self.assert_any_proxy_suits, self.skewed(SLOW)[0])

    def test_a_fast_clock_stops_no_write_behind_any_proxy(self) -> None:
        self.at_once(self.assert_any_proxy_suits, self.skewed(FAST)[0])

    def test_an_error_of_a_proxy_does_not_replace_the_question_for_the_time(self) -> None:
        def check(driver: Driver) -> None:
            failing = [with_date(reply(502, "<html>", "Date: \r\n"), SLOW)]
            proxy = self.proxy(lambda _: next(iter(failing), None))
            driver.connect(self.cluster, endpoints=[proxy.url])
            eventually(lambda: "502" in str(driver.ask("get", key="absent", timeoutMs=500)), what="the proxy fails")
            failing.clear()
            self.assertIsInstance(driver.ask("put", key="a", value="1"), str)

        self.at_once(check, self.skewed(SLOW)[0])

    def test_the_date_of_an_older_node_corrects_a_wrong_clock(self) -> None:
        for lead in SLOW, FAST:
            self.at_once(lambda driver: self.assert_writes(driver, of_older_node, refusals_max=1), self.skewed(lead)[0])

    def test_a_date_no_longer_counts_after_a_node_has_sent_its_time(self) -> None:
        def check(driver: Driver) -> None:
            proxy = self.proxy()
            driver.connect(self.cluster, endpoints=[proxy.url])
            self.assertIsNone(driver.ask("get", key="absent"))
            for lead in FAST, SLOW:
                proxy.rewrite = lambda piece, lead=lead: with_date(of_older_node(piece), lead)
                for _ in range(2):
                    self.assertIsInstance(driver.ask("put", key="a", value="1"), str)

        self.at_once(check)

    def test_a_clock_that_jumps_back_stops_no_write(self) -> None:
        drivers, jump = self.skewed(0)
        for driver in drivers:
            driver.connect(self.cluster)
            self.assertIsInstance(driver.ask("put", key="a", value="before"), str)
        jump(SLOW)
        self.at_once(lambda driver: self.assertIsInstance(driver.ask("put", key="a", value="after"), str), drivers)

    def test_a_clock_that_jumps_ahead_is_corrected_by_a_newer_and_by_an_older_node(self) -> None:
        def writes(driver: Driver) -> None:
            answer = driver.ask("put", key="a", value="after")
            # If an attempt times out on a busy machine, its key must stay, and only the next call can succeed.
            if isinstance(answer, dict) and answer["outcome"] == "unknown":
                answer = driver.ask("put", key="a", value="after")
            self.assertIsInstance(answer, str)

        for rewrite in bytes, of_older_node:
            (drivers, jump), proxy = self.skewed(0), self.proxy()
            for driver in drivers:
                driver.connect(self.cluster, endpoints=[proxy.url])
                self.assertIsInstance(driver.ask("put", key="a", value="before"), str)
            proxy.rewrite = lambda piece, rewrite=rewrite: with_date(rewrite(piece), SLOW)
            jump(FAST)
            self.at_once(writes, drivers)

    def test_a_proxy_need_not_pass_the_question_for_the_time(self) -> None:
        def check(driver: Driver) -> None:
            for status in 404, 503:
                proxy = self.proxy()
                proxy.epoch_fate = lambda _, status=status: reply(status, "<html>")
                driver.connect(self.cluster, endpoints=[proxy.url])
                self.assertIsInstance(driver.ask("put", key="a", value="1"), str)

        self.at_once(check)

    def test_a_key_is_renewed_once_and_only_if_no_attempt_can_run(self) -> None:
        full = refusal(507, "diskFull")

        def check(driver: Driver) -> None:
            for fates, error, outcome, keys in [
                ([ahead(2), full], "diskFull", "notApplied", 2),
                ([ahead(60), ahead(120)], "invalid", "notApplied", 2),
                ([refusal(422, "invalid", "Tenon-Time: 1\r\n")], "invalid", "notApplied", 1),
                ([b"", ahead(600)], "invalid", "unknown", 1),
                # The client waits until the cluster's time has reached its key.
                ([b"", ahead(0.2), full], "diskFull", "unknown", 1),
                # The node itself may have repeated the write.
                ([refusal(409, "sessionExpired", outcome="unknown")], "sessionExpired", "unknown", 1),
            ]:
                self.assertEqual(len(set(self.assert_put_ends(driver, fates, error, outcome))), keys)

        self.at_once(check)


class ClocksWithFrames(OneNodeTest):
    passes_frames = True
    test_a_key_is_renewed_once = Clocks.test_a_key_is_renewed_once_and_only_if_no_attempt_can_run
