"""The HTTP address with the clients of several languages, directly and behind nginx.

Each client writes a value with a length and in chunks, and reads both values.
CI omits this module, because it needs a JDK: run `Tests/HTTP/run clients`.
"""

import contextlib
import email.utils
import http.client
import os
import re
import secrets
import socket
import ssl
import subprocess
import time
import urllib.parse

from cluster import ROOT, ClusterTest
from commands import PATIENCE, eventually, free_port

# Above 1 MiB, curl waits for `100 Continue`, and nginx needs `client_max_body_size`.
VALUE = b"line\r\n\r\n".ljust(1000, b".") * 1100

NODE = """
import fs from 'node:fs';
const headers = { Authorization: process.env.LOGIN };
for (const url of process.argv.slice(1)) {
  for (const [number, body] of [fs.readFileSync('value'), fs.createReadStream('value')].entries()) {
    await (await fetch(url + number, { method: 'PUT', headers, body, duplex: 'half' })).text();
    process.stdout.write(await (await fetch(url + number, { headers })).text());
  }
}
"""


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


class Clients(ClusterTest):
    options = ("--nodes", "1")

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.login = f"Bearer {cls.cluster.admin}"
        cls.authority = str(cls.cluster.folder / "certs/admin/ca.pem")
        (cls.cluster.folder / "value").write_bytes(VALUE)
        direct = cls.cluster.origins["n1"]
        cls.origins = [direct, direct.replace("http", "https"), *cls.start_nginx(direct.removeprefix("http://"))]

    @classmethod
    def start_nginx(cls, node):
        """Returns the origins of the proxy in the reference, and of a proxy with HTTP/1.0 over TLS."""
        ports, folder = (free_port(), free_port()), cls.cluster.folder
        example = re.search(r"```nginx\n(.*?)```", (ROOT / "Docs/Reference/HTTP.md").read_text(), re.DOTALL)[1]
        example = example.replace(":8080", f":{ports[0]}").replace("127.0.0.1:7601", node)
        paths = " ".join(f"{kind}_temp_path {kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        (folder / "nginx.conf").write_text(f"""
            daemon off; master_process off; pid nginx.pid; events {{}}
            http {{
                access_log off; {paths} {example}
                server {{
                    listen 127.0.0.1:{ports[1]}; client_max_body_size 12m;
                    location / {{ proxy_pass https://{node}; proxy_ssl_protocols TLSv1.3; proxy_http_version 1.0; }}
                }}
            }}""")
        nginx = subprocess.Popen(["/usr/sbin/nginx", "-p", folder, "-c", "nginx.conf", "-e", "stderr"])
        cls.addClassCleanup(nginx.wait)
        cls.addClassCleanup(nginx.terminate)
        eventually(lambda: all(map(is_listening, ports)))
        return [f"http://127.0.0.1:{port}" for port in ports]

    def setUp(self):
        self.urls = [f"{origin}/v1/kv/default/{secrets.token_hex(8)}//%FF" for origin in self.origins]

    def output(self, *command):
        environment = {"PATH": os.environ["PATH"], "LOGIN": self.login, "NODE_EXTRA_CA_CERTS": self.authority}
        return subprocess.check_output(command, cwd=self.cluster.folder, env=environment, timeout=PATIENCE)

    def check(self, output):
        """Checks the values that a client has read, and that no proxy has changed their keys."""
        self.assertEqual(output.replace(VALUE, b"v")[:1000], b"vv" * len(self.urls))
        for url in self.urls:
            self.assertEqual(self.ask("HEAD", urllib.parse.urlsplit(url).path + "0").status, 200, url)

    def test_curl_offers_http2_and_keeps_its_connection(self):
        curl = ["curl", "-sS", "--http2", "--cacert", self.authority, "-H", f"Authorization: {self.login}"]
        for url in self.urls:
            self.output(*curl, "-T", "value", url + "0")
            self.output(*curl, "-T", "value", "-H", "Transfer-Encoding: chunked", url + "1")
            self.assertIn(b"Content-Range", self.output(*curl, "-T", "value", "-C", "6", url + "0"))
        self.check(self.output(*curl, *(url + "[0-1]" for url in self.urls)))
        connects = self.output(*curl, "-o", "read#1", "-w", "%{num_connects}", self.urls[0] + "[0-1]")
        self.assertEqual(connects, b"10")

    def test_java(self):
        self.output("keytool", "-importcert", "-noprompt", "-file", self.authority,
                    "-keystore", "trusted", "-storepass", "public")
        trust = "-Djavax.net.ssl.trustStore"
        self.check(self.output(
            "java", f"{trust}=trusted", f"{trust}Password=public", ROOT / "Tests/HTTP/Client.java", *self.urls))

    def test_node(self):
        self.check(self.output("node", "--input-type=module", "--eval", NODE, *self.urls))

    def test_python_with_whole_urls(self):
        output, trust = b"", ssl.create_default_context(cafile=self.authority)
        for url in self.urls:
            scheme, address, *_ = urllib.parse.urlsplit(url)
            link = (http.client.HTTPSConnection(address, timeout=PATIENCE, context=trust) if scheme == "https"
                    else http.client.HTTPConnection(address, timeout=PATIENCE))
            self.addCleanup(link.close)
            for number, body in enumerate([VALUE, iter([VALUE[:7], VALUE[7:]])]):
                link.request("PUT", f"{url}{number}", body, {"Authorization": self.login})
                link.getresponse().read()
                link.request("GET", f"{url}{number}", None, {"Authorization": self.login})
                answer = link.getresponse()
                output += answer.read()
                date = email.utils.parsedate_to_datetime(answer.headers["Date"])
                self.assertEqual(email.utils.format_datetime(date, usegmt=True), answer.headers["Date"])
                self.assertAlmostEqual(date.timestamp(), time.time(), delta=PATIENCE)
        self.check(output)

    def test_unfinished_heads_need_little_memory(self):
        def resident():
            return self.ask("GET", "/v1/status").json["counters"]["memoryResidentBytes"]

        before = resident()
        with contextlib.ExitStack() as stack:
            for lines in [15] * 200 + [240] * 100:
                client = stack.enter_context(socket.create_connection(self.cluster.address("n1"), PATIENCE))
                with contextlib.suppress(ConnectionError):
                    client.sendall(b"GET / HTTP/1.1\r\n" + (b"A: " + b"a" * 8000 + b"\r\n") * lines)
            time.sleep(3)  # The node reads the bytes, and then measures its memory.
            self.assertLess(resident() - before, 64 << 20)
            self.assertEqual(self.ask("PUT", "/v1/kv/default/calm", VALUE).status, 200)
