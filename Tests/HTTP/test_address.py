"""The HTTP address itself: TLS, other sites, slow and many clients, and the log."""

import contextlib
import http.client
import json
import signal
import socket
import ssl
import subprocess

from cluster import TENON, HTTPCluster, ClusterTest, request
from commands import PATIENCE, eventually, free_port, reserve


def https(cluster, address, holder=None):
    certificates = cluster.folder / "certs"
    context = ssl.create_default_context(cafile=certificates / "admin/ca.pem")
    context.check_hostname = address[0] == "127.0.0.1"
    if holder:
        context.load_cert_chain(f"{certificates}/{holder}.pem", f"{certificates}/{holder}.key")
    return http.client.HTTPSConnection(*address, context=context, timeout=PATIENCE)


class Address(ClusterTest):
    options = ClusterTest.options + ["--serve-option", "log-format=json"]

    def test_a_client_certificate_is_a_principal_until_it_is_revoked(self):
        self.cluster.tenon("cert", "client", "scraper")

        def status(holder, path="/metrics"):
            return request(https(self.cluster, self.cluster.address("n1"), holder), "GET", path).status

        self.assertEqual(status("scraper/client"), 403)
        self.cluster.tenon("access", "grant", "scraper", "monitor")
        eventually(lambda: status("scraper/client") == 200)
        self.assertEqual([status("n2/node"), status(None)], [401, 401])
        eventually(lambda: status(None, "/health/ready") == 200)
        self.cluster.tenon("cert", "revoke", "scraper")
        eventually(lambda: status("scraper/client") == 401)

    def test_each_request_of_a_connection_needs_its_own_right(self) -> None:
        connection = http.client.HTTPConnection(*self.cluster.address("n1"), timeout=PATIENCE)
        self.addCleanup(connection.close)

        def status(token: str, path: str = "/v1/slow", **headers: str) -> int:
            connection.request("GET", path, headers=headers | {"Authorization": f"Bearer {token}"})
            with connection.getresponse() as answer:
                answer.read()
                return answer.status

        token = self.cluster.token("passing", "monitor")
        eventually(lambda: status(token) == 200)
        self.assertEqual([status(token[::-1]), status(token, Origin="null"), status(token)], [401, 403, 200])
        self.assertEqual([status("x", "/health/live"), status("x"), status(token)], [200, 401, 200])
        self.cluster.tenon("access", "token", "revoke", "passing")
        eventually(lambda: status(token) == 401)

    def test_another_site_writes_nothing(self):
        for headers in {"Origin": "https://evil.example"}, {"Host": "evil.example"}:
            self.assertEqual(self.ask("PUT", "/v1/kv/default/site", "1", headers).status, 403)
        self.assertEqual(self.ask("GET", "/v1/kv/default/site").status, 404)

    def test_scrapers_that_read_nothing_and_silent_strangers_stop_nobody(self):
        scrape = f"GET /metrics HTTP/1.1\r\nAuthorization: Bearer {self.cluster.monitor}\r\n\r\n"
        with contextlib.ExitStack() as stack:
            for number in range(800):
                client = stack.enter_context(socket.create_connection(self.cluster.address("n1")))
                if number < 20:
                    client.sendall(scrape.encode() * 300)
            eventually(lambda: self.ask("GET", "/metrics").status == 200)
            eventually(lambda: self.cluster.is_ready("n1"))
            self.assertEqual(self.ask("PUT", "/v1/kv/default/calm", "1").status, 200)
            self.assertLess(self.ask("GET", "/v1/status").json["counters"]["memoryResidentBytes"], 300 << 20)

    def test_requests_that_are_sent_ahead_need_no_stack_and_no_memory(self):
        first = f"GET /v1/events HTTP/1.1\r\nAuthorization: Bearer {self.cluster.monitor}\r\n\r\n".encode()
        with socket.create_connection(self.cluster.address("n3"), timeout=PATIENCE) as client:
            client.sendall(first + b"GET / HTTP/1.1\r\n\r\n" * 30_000)
            client.shutdown(socket.SHUT_WR)
            self.assertEqual(client.makefile("rb").read().count(b"HTTP/1.1 302"), 30_000)
        with socket.create_connection(self.cluster.address("n3"), timeout=PATIENCE) as deaf:
            deaf.settimeout(2)
            with self.assertRaises(TimeoutError):
                for _ in range(200):
                    deaf.sendall(b"GET /health/live HTTP/1.1\r\n\r\n" * 5_000)
            self.assertEqual(self.ask("PUT", "/v1/kv/default/calm", "1", node="n3").status, 200)

    def test_a_node_that_is_cut_off_is_not_ready(self):
        self.addCleanup(self.cluster.heal)
        self.cluster.cut_off("n2")
        # `ReadinessTests` checks the bound of 4 s under virtual time.
        eventually(lambda: b"no majority" in self.ask("GET", "/health/ready", node="n2").body)
        self.assertFalse(self.cluster.is_ready("n2"))
        eventually(lambda: self.cluster.is_ready("n1") and self.cluster.is_ready("n3"))

    def test_each_line_of_the_log_is_json(self):
        lines = [json.loads(line) for line in (self.cluster.folder / "n1/log").read_text().splitlines()]
        self.assertEqual({tuple(line) for line in lines}, {("time", "level", "event", "node", "fields", "text")})
        self.assertIn("clusterFormed", [line["event"] for line in lines])

    def test_an_address_in_use_stops_a_node_only_if_the_operator_has_named_it(self):
        host, port = "127.0.0.1", eventually(lambda: reserve((free := free_port()) - 100) and free)
        listen = f"{host}:{port - 100}"
        serve = [TENON, "serve", "--name", "n", "--data", f"{self.cluster.folder}/alone", "--insecure",
                 "--listen", listen, "--cluster", f"n={listen}", "--allow-volatile"]
        with socket.create_server((host, port)):
            refused = subprocess.run(serve + ["--http", f"{host}:{port}"], capture_output=True, text=True, timeout=PATIENCE)
            self.assertEqual(refused.returncode, 1)
            self.assertIn("in use by another process: give another --http", refused.stderr)
            with subprocess.Popen(serve, stderr=subprocess.PIPE, text=True) as node:
                try:
                    self.assertTrue(any("no metrics and no console" in line for line in node.stderr))
                    self.assertTrue(any("is formed" in line for line in node.stderr))
                finally:
                    node.send_signal(signal.SIGKILL)

    def test_the_network_needs_tls_and_a_certificate_except_for_health(self):
        own = subprocess.check_output(["hostname", "--all-ip-addresses"], text=True).split()
        if not own:
            self.skipTest("this machine has only loopback addresses")
        for options, with_token in ([], 401), (["--serve-option", "http-token-alone"], 200):
            port = free_port()
            cluster = HTTPCluster("--nodes", "1", "--serve-option", f"http=0.0.0.0:{port}", *options)
            self.addCleanup(cluster.stop)
            address, login = (own[0], port), {"Authorization": f"Bearer {cluster.admin}"}
            self.assertEqual([
                request(http.client.HTTPConnection(*address), "GET", "/metrics", None, login).status,
                request(https(cluster, address), "GET", "/health/ready").status,
                request(https(cluster, address), "GET", "/metrics", None, login).status,
                request(https(cluster, address, "admin/client"), "GET", "/metrics").status,
            ], [400, 200, with_token, 200])
