"""Certificates that are refused, and files that change under a running client."""

import shutil
import ssl
import time
from pathlib import Path

from commands import eventually
from conductor import PYTHONS, Driver
from harness import OneNodeTest
from proxy import Proxy

OWN = "client.pem", "client.key"


class Certificates(OneNodeTest):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        if not (cls.cluster.folder / "other").exists():
            cls.cluster.tenon("cert", "ca", "--ca", cls.cluster.folder / "other")
        cls.valid, cls.foreign = (cls.cluster.folder / ca / "admin" for ca in ("certs", "other"))

    def demanding(self) -> Proxy:
        """Returns a proxy that demands a certificate, which a node on loopback does not."""
        tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=self.valid / "ca.pem")
        tls.verify_mode = ssl.CERT_REQUIRED
        tls.load_cert_chain(self.valid / "../n1/node.pem", self.valid / "../n1/node.key")
        return self.proxy(tls=tls)

    def connect(self, driver: Driver, url: str, ca: Path, own: Path) -> None:
        driver.connect(self.cluster, endpoints=[url], ca=str(ca / "ca.pem"), certificate=[str(own / file) for file in OWN])

    def test_a_refused_certificate_is_denied_without_doubt(self) -> None:
        def check(driver: Driver) -> None:
            # Java presents no certificate of an authority that the node does not list.
            node = [self.cluster.origins["n1"].replace("http:", "https:")] if driver.name in PYTHONS else []
            for url in self.demanding().url, *node:
                self.connect(driver, url, self.valid, self.foreign)
                # The server closes the connection while a large request is still under way.
                for value in "1", "x" * (3 << 20):
                    self.assert_fails(driver.ask("put", key="refused", value=value), "denied")
                self.assert_fails(driver.ask("get", key="refused"), "denied")

        self.at_once(check)

    def test_a_running_client_follows_its_files(self) -> None:
        def check(driver: Driver) -> None:
            folder, proxy = self.folder(), self.demanding()

            def install(source: Path, *files: str) -> None:
                for file in files:
                    shutil.copyfile(source / file, folder / file)

            def is_denied() -> bool:
                return "'denied'" in str(driver.ask("get", key="absent"))

            install(self.foreign, "ca.pem", *OWN)
            self.connect(driver, proxy.url, folder, folder)
            self.assertTrue(is_denied())
            install(self.valid, "ca.pem", *OWN)
            eventually(lambda: not is_denied(), what="the client has the new authority and certificate")
            # Half a renewal changes nothing. The client looks at its files once in a second.
            install(self.foreign, "client.key")
            for text in (folder / "client.pem").read_text(), "-----BEGIN CERTIFICATE-----\n":
                (folder / "client.pem").write_text(text)
                time.sleep(1.1)
                proxy.hang_up()
                self.assertIsNone(driver.ask("get", key="absent"))
            install(self.foreign, "client.pem")
            eventually(is_denied, what="the client has left the connections of its old certificate")

        self.at_once(check)


class CertificatesWithFrames(Certificates):
    passes_frames = True
