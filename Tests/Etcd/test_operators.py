"""The operators of an etcd keep their certificates, snapshots, probes and alerts."""

import hashlib
import json
import random
import re
import socket
from typing import Any

from authority import Authority
from cluster import ROOT
from servers import GATEWAY, ClusterTest, Gateway, Process, eventually, fetch, run
from test_gateway import PREFACE, frame, message, metric

VERSIONS = "--http1.1", "--http2-prior-knowledge"


def etcdctl(url: str, *words: object, status: int | None = 0) -> str:
    done = run("etcdctl", "--endpoints", url, "--dial-timeout", "60s", "--command-timeout", "60s",
               *words, status=status)
    return str(done.stdout if status == 0 else done.stderr)


def curl(*words: object) -> str:
    """Returns the body and the status, which is 000 without an answer."""
    return str(run("curl", "-s", "-m", 120, "-w", " %{http_code}", *words, status=None).stdout)


def leases(gateway: Gateway) -> dict[str, Any]:
    found = [gateway.call("lease/timetolive", ID=lease["ID"], keys=True)
             for lease in gateway.call("lease/leases")["leases"]]
    return {lease["ID"]: (lease["grantedTTL"], lease.get("keys")) for lease in found}


class Operators(ClusterTest):
    def test_a_snapshot_of_etcdctl_is_restored_with_equal_keys_and_leases(self) -> None:
        limits = "--plaintext", "--max-request-bytes", "10MiB", "--max-txn-ops", 2500
        old, file = Gateway(self, *limits).ready(), self.folder / "nightly.db"
        for lease in 1, 2, -3:
            old.call("lease/grant", ID=lease, TTL=3600 + lease)
        puts = [{"request_put": {"key": b"\xff\0%d" % n, "value": b"v" * (n % 400), "lease": n % 3}}
                for n in range(2501)]
        self.assertRaisesRegex(OSError, "too many operations", old.call, "kv/txn", success=puts)
        old.call("kv/txn", success=puts[1:])
        old.call("kv/txn", success=puts[1:9])
        old.call("kv/deleterange", key=b"\xff\x0020", range_end=b"\xff\x0021")
        old.call("kv/put", key=b"large", value=random.Random(1).randbytes(3_932_160))
        self.assertRaisesRegex(OSError, "in parts", old.call, "kv/put", key=b"a", value=bytes(3_932_161))
        etcdctl(old.url, "snapshot", "save", file)
        rows, content = old.rows(), file.read_bytes()
        self.assertIn(b"etcd cannot open this file", content[:80])
        self.assertEqual(json.loads(run(GATEWAY, "snapshot", "status", file, "--json").stdout), {
            "revision": 5, "keys": len(rows), "leases": 3,
            "sha256": hashlib.sha256(content[:-32]).hexdigest()})

        def restore(keyspace: str, status: int) -> str:
            words = GATEWAY, "snapshot", "restore", file, "--keyspace", keyspace
            return str(run(*words, env=self.environment, status=status).stderr)

        self.assertIn("has other data", restore("etcd", 1))
        restore("second", 0)
        new = Gateway(self, "--plaintext", "--keyspace", "second").ready()
        self.assertTrue(new.rows() == rows)
        self.assertEqual(leases(new), leases(old))
        self.assertEqual(new.revision(), 1_000_000_005)
        file.write_bytes(content[:-1])
        self.assertIn("damaged", restore("third", 1))
        self.assertNotIn("third", self.tenon("keyspace", "list"))

    def test_snapshots_obey_the_two_person_rule(self) -> None:
        ca, certs = Authority(self.folder / "pki"), self.folder / "cluster/certs"
        flags = ca.gateway_flags(self, {"nightly": ["etcd: read,export"]})
        nightly, save = ca.client_flags("nightly"), ("snapshot", "save", self.folder / "file")
        for person in "bob", "carol":
            self.tenon("cert", "client", person, "--ca", certs)
            self.tenon("access", "grant", person, "security")
        self.tenon("approval", "on", "admin", "bob", "carol")

        def exempt(principal: str) -> None:
            for person in "bob", "carol":
                self.tenon("approval", "give", "exempt", "etcd", principal, "--certs", certs / person)

        exempt("gateway")
        gateway = Gateway(self, *flags[:2], "--plaintext").ready()
        self.tenon("approval", "cover", "export", "etcd")
        self.assertIn("two-person rule", etcdctl(gateway.url, *save, status=None))
        gateway.process.terminate()
        gateway.process.wait()
        url = f"https://{Gateway(self, *flags).ready().address}"
        self.assertIn("give exempt etcd nightly", etcdctl(url, *nightly, *save, status=None))
        self.assertFalse(save[-1].exists())
        exempt("nightly")
        eventually("the exemption is in force",
                   lambda: "give exempt" not in etcdctl(url, *nightly, *save, status=None))
        self.assertTrue(save[-1].exists())

    def test_clients_of_another_authority_have_the_rights_of_their_common_names(self) -> None:
        ca = Authority(self.folder / "pki")
        flags = ca.gateway_flags(self, {"app": ["etcd:/app/ read,write,export"], "nightly": ["etcd: export"]})
        app, nightly, dotted, lost = map(ca.client_flags, ["app", "nightly", "db.example", "lost"])
        gateway = Gateway(self, *flags, "--client-cert-auth=true", "--principal", "lost=app",
                          "--principal", "app.example=app", "--principal", "spiffe://bank/app=app",
                          "--client-crl-file", ca.revoke("lost")).ready()
        url, file = f"https://{gateway.address}", self.folder / "file"
        etcdctl(url, *app, "put", "/app/a", "1")
        self.assertIn("permission denied", etcdctl(url, *app, "put", "/other", "1", status=1))
        self.assertIn("permission denied", etcdctl(url, *lost, "get", "/app/a", status=1))
        self.assertIn("--principal", etcdctl(url, *dotted, "get", "/app/a", status=1))
        self.assertIn("'etcd: export'", etcdctl(url, *app, "snapshot", "save", file, status=None))
        self.assertFalse(file.exists())
        etcdctl(url, *nightly, "snapshot", "save", file)
        for name, status in ("L2FwcC9h", " 200"), ("YQ==", " 403"):
            self.assertIn(status, curl(*app, f"{url}/v3/lock/lock", "-d", json.dumps({"name": name})))
        self.assertIn("tenon_gateway_certificate_end_seconds", curl(*app, f"{url}/metrics"))
        for status, *kind in [
            (" 200", "/O=bank", "subjectAltName=DNS:other.example,DNS:app.example"),
            (" 200", "/O=bank", "subjectAltName=URI:spiffe://bank/app"),
            (" 403", "/O=bank", "subjectAltName=DNS:app"),
            (" 403", "/CN=db.example", "subjectAltName=DNS:app.example"),
            (" 200", "/CN=Users/CN=app"),
            (" 200", "/CN=app", "extendedKeyUsage=anyExtendedKeyUsage"),
            (" 200", "/CN=app", "keyUsage=keyEncipherment", "nsCertType=server"),
            (" 000", "/CN=app", "extendedKeyUsage=serverAuth"),
        ]:
            answer = curl(*ca.unusual_flags(*kind), f"{url}/v3/kv/put", "-d", '{"key":"L2FwcC9h"}')
            self.assertEqual(answer[-4:], status, kind)
        eventually("the log names the obstacle", lambda: re.search("handshake.*purpose", gateway.output()))
        stranger = Authority(self.folder / "other").client_flags("app")[2:]
        for refused in [], stranger, [*app, "--tls-max", "1.2"]:
            self.assertEqual(curl("--cacert", ca.file, *refused, f"{url}/version"), " 000")

        gateway.process.terminate()
        gateway.process.wait()
        gateway = Gateway(self, *flags, "--tls-min-version", "TLS1.2", "--anonymous", "app",
                          "--principal", "db.example=app").ready()
        url = f"https://{gateway.address}"
        for client in dotted, ["--cacert", ca.file]:
            for key, status in ("L2FwcC9h", " 200"), ("YQ==", " 403"):
                body = json.dumps({"key": key})
                self.assertIn(status, curl(*client, "--tls-max", "1.2", f"{url}/v3/kv/put", "-d", body))
        self.assertIn(" 404", curl("--cacert", ca.file, f"{url}/metrics"))

    def test_tools_get_the_answers_that_their_protocols_promise(self) -> None:
        gateway, standby = (Gateway(self, "--plaintext", "--etcd-version", "3.6.5").ready() for _ in range(2))
        for lease in 1, 2:
            gateway.call("lease/grant", ID=lease, TTL=3600)
        gateway.call("lock/lock", name=b"a", lease=1)
        for version in VERSIONS:
            with self.subTest(version):
                self.check_http(gateway, version)
        self.check_grpc(gateway)
        self.check_metrics(gateway)
        for words, command in [
            ("endpoint hashkv", "verify"), ("user list", "access grant"), ("role list", "access role"),
            ("auth disable", "access"), ("member remove 1", "node"), ("move-leader 1", "tablet transfer"),
        ]:
            self.assertIn(f"`tenon {command}`", etcdctl(gateway.url, *words.split(), status=None))

        def leaders() -> dict[str, bool]:
            found = json.loads(etcdctl(gateway.url, "endpoint", "status", "--cluster", "-w", "json"))
            self.assertEqual({each["Status"]["version"] for each in found}, {"3.6.5"})
            return {each["Endpoint"]: each["Status"]["leader"] == each["Status"]["header"]["member_id"]
                    for each in found}

        eventually("both are members", lambda: len(leaders()) == 2)
        self.assertEqual(leaders(), {gateway.url: True, standby.url: False})
        eventually("all memory is free", lambda: metric(gateway, "buffered_bytes") == 0)
        self.check_waiter_keeps_its_place(gateway, standby)

    def check_http(self, gateway: Gateway, version: str) -> None:
        def post(path: str, body: str, *words: str) -> str:
            return curl(version, f"{gateway.url}/{path}", "-d", body, *words)

        self.assertIn('"3.6.5","etcdcluster":"3.6.0"', curl(version, f"{gateway.url}/version"))
        eventually("the gateway is healthy", lambda: '"health":"true"' in curl(version, f"{gateway.url}/health"))
        for body, answer in [
            ('{"compare":[{"key":"YQ==","result":"not_equal"}]}', "not_equal.*NOT_EQUAL.*\n 400"),
            ('{"compare":[{"key":"YQ==","reslut":"NOT_EQUAL"}]}', "reslut.*result.*\n 400"),
            ('{"Compares":[]}', " 400"), ('{"result":"LESS"}', " 400"), ("{}{}", " 400"),
            ('{"trace_context":1,"compare":[{"key":"Y\\r\\nQ\\u003d=\\n"}]}', '"succeeded":true} 200'),
        ]:
            self.assertRegex(post("v3/kv/txn", body), answer)
        renewals = post("v3/lease/keepalive", '{"ID":1,"remark":"}\\"{"}\n{"ID":2}')
        self.assertEqual(re.findall(r'"ID":"(\d)"', renewals), ["1", "2"])
        self.assertRegex(post("v3/kv/txn", "{}", "-i", "-H", "Expect: 100-continue"), r"^HTTP/\S+ 100")
        self.assertIn(" 415", curl(version, "-X", "POST", f"{gateway.url}/etcdserverpb.KV/Range"))
        self.assertIn(" 403", curl(version, "-X", "POST", "-H", "Origin: null", f"{gateway.url}/v3/kv/txn"))
        self.assertIn(" 504", post("v3/lock/lock", '{"name":"YQ==","lease":2}', "-H", "Grpc-Timeout: 50m"))
        # A later call that finds this key and then times out would keep it.
        eventually("the waiter has left", lambda: len(gateway.rows()) == 1)
        self.assertRegex(post("v3/maintenance/snapshot", "{}"), r'^{"result":{"blob":"\S+"}}\n 200$')

    def check_grpc(self, gateway: Gateway) -> None:
        (self.folder / "body").write_bytes(message(b"\x0a\x01a\x10\x02"))
        grpc = VERSIONS[1], "-i", "-X", "POST", "-H", "content-type: application/grpc"
        lock = f"{gateway.url}/v3lockpb.Lock/Lock"
        self.assertIn("grpc-status: 4", curl(
            *grpc, lock, "-H", "grpc-timeout: 50000u", "--data-binary", f"@{self.folder}/body"))
        eventually("the waiters have left", lambda: len(gateway.rows()) == 1)
        self.assertIn("malformed grpc-timeout", curl(*grpc, lock, "-H", "grpc-timeout: -1S"))
        self.assertIn("serve /a.B/%2541:", curl(*grpc, f"{gateway.url}/a.B/%41"))
        with socket.create_connection(("127.0.0.1", gateway.port), 120) as peer:
            peer.sendall(PREFACE + frame(1, 4, 1, b"\x83\x84\x86\0\x0ccontent-type\x10application/grpc"))
            answer = b""
            while not answer.endswith(frame(3, 0, 1, bytes(4))):
                answer += peer.recv(1) or self.fail("no reset follows the early trailers")

    def check_metrics(self, gateway: Gateway) -> None:
        page = fetch(gateway.monitor, "/metrics")
        values = {name: float(value) for name, value in re.findall(r"^(\w\S+) (\S+)$", page, re.MULTILINE)}
        lock = 'grpc_method="Lock",grpc_service="v3lockpb.Lock",grpc_type="unary"}'
        self.assertEqual(values["grpc_server_started_total{" + lock], 4)
        self.assertEqual(values['grpc_server_handled_total{grpc_code="OK",' + lock], 1)
        self.assertEqual(values['grpc_server_handled_total{grpc_code="DeadlineExceeded",' + lock], 3)
        self.assertGreaterEqual(values["grpc_server_handling_seconds_sum{" + lock], 0.15)
        self.assertGreater(values["process_resident_memory_bytes"], 1 << 20)
        alerts = (ROOT / "deploy/monitoring/gateway-alerts.yml").read_text()
        used = set(re.findall(r"\b(?:etcd|grpc_server|process|tenon_gateway)_\w+", alerts))
        absent = used - {name.split("{")[0] for name in values}
        self.assertEqual(absent, {"tenon_gateway_certificate_end_seconds"})

    def check_waiter_keeps_its_place(self, gateway: Gateway, standby: Gateway) -> None:
        waiter = Process(self, "curl", "-s", f"{gateway.url}/v3/lock/lock", "-d", '{"name":"YQ==","lease":2}')
        own = eventually("the waiter has a key", lambda: gateway.rows()[1:])
        gateway.process.terminate()
        gateway.process.wait()
        self.assertIn('"code":14', eventually("the call ends", waiter.output))
        eventually("the standby serves", lambda: standby.call("lock/unlock", key=b"a/1"))
        standby.call("lock/lock", name=b"a", lease=2)
        self.assertEqual(standby.rows(), own)
