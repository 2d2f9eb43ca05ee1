"""Endpoints whose hosts are names. The drivers look them up in a file. test_stages.py has the rules that Swift shares."""

import os
import ssl
from collections.abc import Callable
from pathlib import Path

from commands import eventually, free_port, run
from conductor import SOURCES, Driver, started
from harness import NAME, NAME_WITH_UNDERSCORE, OneNodeTest, reply

Naming = Callable[..., None]


class Addresses(OneNodeTest):
    def with_names(self, check: Callable[[Driver, int, Naming], None]) -> None:
        """Gives `check` a driver, a free port, and a function that sets the addresses of all names.

        Without an address, each lookup hangs.
        """
        files: dict[str, Path] = {name: self.folder() / "hosts" for name in SOURCES}

        def prepared(driver: Driver) -> None:
            def name(*addresses: str) -> None:
                draft = files[driver.name].with_suffix(".new")
                hosts = NAME, NAME_WITH_UNDERSCORE, "other_db.test"
                if addresses:
                    draft.write_text("".join(f"{each} {host}\n" for each in addresses for host in hosts))
                else:
                    os.mkfifo(draft)
                draft.replace(files[driver.name])

            check(driver, free_port(), name)

        self.at_once(prepared, [self.enterContext(started(name, HOSTS_FILE=str(file))) for name, file in files.items()])

    def test_lookups_that_hang_hold_one_thread_and_stop_no_call(self) -> None:
        def check(driver: Driver, port: int, name: Naming) -> None:
            name("127.0.0.2")
            driver.connect(self.cluster, endpoints=[f"http://{NAME}:{port}"])
            name()
            # While no node answers, the client asks for new addresses again and again.
            for _ in range(3):
                self.assert_fails(driver.ask("get", key="absent", timeoutMs=700), "unavailable")
            self.proxy(host="127.0.0.2", port=port)
            self.assertIsNone(driver.ask("get", key="absent"))
            eventually(lambda: len(driver.ask("threads")) == 1, what="only one thread waits for the name")

        self.with_names(check)

    def test_each_address_is_asked_for_its_epoch(self) -> None:
        def check(driver: Driver, port: int, name: Naming) -> None:
            name("127.0.0.2", "127.0.0.3")
            self.proxy(host="127.0.0.2", port=port)
            survivor = self.proxy(host="127.0.0.3", port=port)
            survivor.epoch_fate = lambda _: reply(200, '{"ok":true}', f"Tenon-Epoch: {1 << 31}\r\n")
            driver.connect(self.cluster, endpoints=[f"http://{NAME}:{port}"], timeoutMs=300)
            eventually(lambda: "ended" in str(driver.ask("get", key="absent")), what="the client knows the newer epoch")

        self.with_names(check)

    def test_plain_http_does_not_follow_a_name_beyond_loopback(self) -> None:
        def check(driver: Driver, port: int, name: Naming) -> None:
            name("127.0.0.2")
            driver.connect(self.cluster, endpoints=[f"http://{NAME}:{port}"], timeoutMs=800)
            # 0.0.0.0 is no loopback address, but it leads to this machine.
            proxy = self.proxy(port=port)
            name("0.0.0.0")
            answer = driver.ask("get", key="absent")
            self.assert_fails(answer, "unavailable")
            self.assertNotIn("0.0.0.0", answer["message"])
            self.assertEqual(proxy.requests, b"")

        self.with_names(check)

    def test_a_name_can_have_an_underscore(self) -> None:
        pem, key = (self.folder() / file for file in ("front.pem", "front.key"))
        kind = "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"
        names = "-subj", "/CN=front", "-addext", f"subjectAltName=DNS:{NAME_WITH_UNDERSCORE}"
        run("openssl", "req", "-x509", *kind, *names, "-out", pem, "-keyout", key)
        tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
        tls.load_cert_chain(pem, key)

        def check(driver: Driver, port: int, name: Naming) -> None:
            name("127.0.0.1")
            driver.connect(self.cluster, endpoints=[f"http://{NAME_WITH_UNDERSCORE}:{self.cluster.address('n1')[1]}"])
            self.assertIsNone(driver.ask("get", key="absent"))
            self.proxy(tls=tls, port=port)
            driver.connect(self.cluster, endpoints=[f"https://{NAME_WITH_UNDERSCORE}:{port}"], ca=str(pem))
            self.assertIsNone(driver.ask("get", key="absent"))
            for host, ca in ("other_db.test", pem), (NAME_WITH_UNDERSCORE, self.cluster.folder / "certs/admin/ca.pem"):
                driver.connect(self.cluster, endpoints=[f"https://{host}:{port}"], ca=str(ca))
                self.assert_fails(driver.ask("get", key="absent"), "denied")

        self.with_names(check)


class AddressesWithFrames(Addresses):
    passes_frames = True
