"""Wrong clocks of clients and proxies, and the times in idempotency keys (Rule S3)."""

import email.utils
import glob
import itertools
import re
import time
from collections.abc import Callable
from datetime import UTC, datetime

from commands import eventually
from conductor import Driver, started
from harness import OneNodeTest, refusal, reply

# A node refuses a key that is older than 600 s, or more than 1 s ahead.
SLOW, FAST = -720, 3600


def ahead(lead: float) -> Callable[[], bytes]:
    """Returns a refusal by a node whose clock is `lead` seconds behind."""

    def answer() -> bytes:
        now = datetime.fromtimestamp(time.time() - lead, UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")
        return refusal(422, "invalid", message=f"the Idempotency-Key is ahead of the cluster's time, {now}: correct it")

    return answer


class Clocks(OneNodeTest):
    def skewed(self, **clock: str) -> list[Driver]:
        (library,) = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")
        clock |= {"LD_PRELOAD": library, "FAKETIME_FORCE_MONOTONIC_FIX": "0"}
        # With libfaketime, Python can sleep only on a faked monotonic clock, and Java only on the real one.
        kinds = ("Python", "0"), ("Java", "1")
        return [self.enterContext(started(name, FAKETIME_DONT_FAKE_MONOTONIC=is_real, **clock)) for name, is_real in kinds]

    def assert_writes(self, driver: Driver, proxy_lead: int | None) -> None:
        """Writes with a new client, through a proxy that replaces Date unless its lead is None."""
        answers: list[bytes] = []
        proxy, zones = self.proxy(answers.append), itertools.cycle(["GMT", "+0000"])

        def with_own_date(piece: bytes) -> bytes:
            # The spelling changes, so that a library reads the header of each answer.
            date = email.utils.formatdate(time.time() + proxy_lead, usegmt=True).replace("GMT", next(zones))
            return re.sub(rb"(?im)^Date: [^\r]*", f"Date: {date}".encode(), piece)

        def writes() -> bool:
            answers.clear()
            driver.connect(self.cluster, endpoints=[proxy.url])
            self.assertIsInstance(driver.ask("put", key=driver.name, value="0"), str)
            self.assertEqual([driver.ask("add", key=driver.name, amount=1) for _ in range(4)], [1, 2, 3, 4])
            return sum(answer.startswith(b"HTTP/1.1 422") for answer in answers) <= 1

        if proxy_lead is not None:
            proxy.rewrite = with_own_date
        # If an attempt times out on a busy machine, its key must stay, and the call can fail.
        eventually(writes, what=f"a client writes behind a proxy with the lead {proxy_lead}", despite=(AssertionError,))

    def test_a_slow_clock_stops_no_write(self) -> None:
        drivers = self.skewed(FAKETIME=f"{SLOW:+}s")
        self.at_once(lambda driver: [self.assert_writes(driver, lead) for lead in (None, 5)], drivers)

    def test_a_fast_clock_stops_no_write(self) -> None:
        drivers = self.skewed(FAKETIME=f"{FAST:+}s")
        self.at_once(lambda driver: [self.assert_writes(driver, lead) for lead in (None, SLOW, FAST)], drivers)

    def test_a_clock_that_jumps_back_stops_no_write(self) -> None:
        file = self.folder() / "offset"
        file.write_text("+0s")
        # libfaketime would move both clocks of Python, so its driver moves the wall clock itself.
        _, java = self.skewed(FAKETIME_TIMESTAMP_FILE=str(file), FAKETIME_NO_CACHE="1")
        python = self.enterContext(started("Python"))
        for driver in python, java:
            driver.connect(self.cluster)
            self.assertIsInstance(driver.ask("put", key="a", value="before"), str)
        file.write_text(f"{SLOW:+}s")
        self.assertEqual(python.ask("jump", ms=SLOW * 1000), "closed")
        self.at_once(lambda driver: self.assertIsInstance(driver.ask("put", key="a", value="after"), str), [python, java])

    def test_the_clock_of_a_proxy_stops_no_write(self) -> None:
        self.at_once(lambda driver: [self.assert_writes(driver, lead) for lead in (5, SLOW, FAST)])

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
                ([refusal(422, "invalid", "Date: Thu, 01 Jan 2015 00:00:00 GMT\r\n")], "invalid", "notApplied", 1),
                ([b"", ahead(600)], "invalid", "unknown", 1),
                # The client waits until the cluster's time has reached its key.
                ([b"", ahead(0.2), full], "diskFull", "unknown", 1),
                # The node itself may have repeated the write.
                ([refusal(409, "sessionExpired", outcome="unknown")], "sessionExpired", "unknown", 1),
            ]:
                self.assertEqual(len(set(self.assert_put_ends(driver, fates, error, outcome))), keys)

        self.at_once(check)
