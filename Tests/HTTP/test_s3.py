"""Backups in the S3 server of the package moto, which checks the signature of each request."""

import http.client
import http.server
import json
import os
import re
import socket
import ssl
import subprocess
import threading
import time

import boto3

from cluster import TENON, ClusterTest
from commands import eventually, free_port


class Proxy(http.server.BaseHTTPRequestHandler):
    """Speaks TLS in front of moto. The faults in `server.faults` meet the next requests."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def handle(self):
        self.server.connections.append(self.client_address)
        super().handle()

    def forward(self):
        body = self.rfile.read(int(self.headers["content-length"]))
        fault = self.server.faults.pop(0) if self.server.faults else None
        if fault == "slow":
            time.sleep(1)
        elif isinstance(fault, int):
            return self.send_error(fault)
        connection = http.client.HTTPConnection("127.0.0.1", self.server.moto)
        connection.request(self.command, self.path, body, self.headers)
        answer = connection.getresponse()
        content = answer.read()
        connection.close()
        self.send_response(answer.status)
        self.send_header("content-length", len(content) + (fault == "cut"))
        self.end_headers()
        self.wfile.write(content)
        self.close_connection = fault == "cut"

    do_GET = do_PUT = do_DELETE = forward

    def log_message(self, *_):
        pass


class S3(ClusterTest):
    options = ["--nodes", "1"]

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        folder, port = cls.cluster.folder, free_port()
        moto = subprocess.Popen(
            ["moto_server", "--port", str(port)], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
            env=os.environ | {"INITIAL_NO_AUTH_ACTION_COUNT": "3", "MOTO_S3_DEFAULT_MAX_KEYS": "2"})
        cls.addClassCleanup(moto.wait)
        cls.addClassCleanup(moto.kill)

        def listens():
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", port)) == 0

        def client(service, key):
            return boto3.client(service, "us-east-1", endpoint_url=f"http://127.0.0.1:{port}",
                                aws_access_key_id=key["AccessKeyId"], aws_secret_access_key=key["SecretAccessKey"])

        eventually(listens)
        iam = client("iam", {"AccessKeyId": "none", "SecretAccessKey": "none"})
        iam.create_user(UserName="agent")
        iam.put_user_policy(UserName="agent", PolicyName="all", PolicyDocument=json.dumps(
            {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "s3:*", "Resource": "*"}]}))
        key = iam.create_access_key(UserName="agent")["AccessKey"]
        cls.store = client("s3", key)
        cls.store.create_bucket(Bucket="bank")
        cls.store.put_object(Bucket="bank", Key="a/b/manifests/")  # A folder, as Amazon's console creates it.

        subprocess.run(
            ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=s3", "-keyout", folder / "s3.key",
             "-addext", "subjectAltName=IP:127.0.0.1", "-out", folder / "s3.pem"], check=True, capture_output=True)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(folder / "s3.pem", folder / "s3.key")
        cls.proxy = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Proxy)
        cls.proxy.socket = tls.wrap_socket(cls.proxy.socket, server_side=True)
        cls.proxy.moto, cls.proxy.faults, cls.proxy.connections = port, [], []
        threading.Thread(target=cls.proxy.serve_forever, daemon=True).start()
        cls.addClassCleanup(cls.proxy.server_close)
        cls.addClassCleanup(cls.proxy.shutdown)
        cls.cluster.environment.update(
            AWS_ACCESS_KEY_ID=key["AccessKeyId"], AWS_SECRET_ACCESS_KEY=key["SecretAccessKey"], AWS_REGION="us-east-1",
            AWS_ENDPOINT_URL=f"https://127.0.0.1:{cls.proxy.server_port}", AWS_CA_BUNDLE=str(folder / "s3.pem"))

    def failure(self, **variables):
        done = subprocess.run([TENON, "backup", "run", "--to", "s3://bank/refused", "--once"],
                              env=self.cluster.environment | variables, capture_output=True, text=True)
        self.assertEqual(done.returncode, 2)
        return done.stderr

    def test_a_locked_bucket_gives_a_deleted_backup_back(self) -> None:
        tenon, store, saved = self.cluster.tenon, self.store, self.cluster.folder / "saved"
        store.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
        store.put_object_lock_configuration(Bucket="locked", ObjectLockConfiguration={
            "ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}}})
        tenon("keyspace", "create", "vault")
        self.addCleanup(tenon, "keyspace", "drop", "vault", "--yes")
        tenon("put", "--keyspace", "vault", "alice", "100")
        tenon("backup", "run", "--to", "s3://locked/main", "--name", "locked", "--once")
        # The store's times have whole seconds.
        before = int(time.time()) + 1
        eventually(lambda: time.time() > before + 1)
        while files := store.list_objects_v2(Bucket="locked").get("Contents"):
            for file in files:
                store.delete_object(Bucket="locked", Key=file["Key"])
        remote = f":s3,env_auth,provider=Other,endpoint='http://127.0.0.1:{self.proxy.moto}':locked/main"
        moment = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(before))
        subprocess.run(["rclone", "copy", "--s3-version-at", moment, remote, saved],
                       env=self.cluster.environment | {"AWS_CA_BUNDLE": ""}, check=True)
        self.assertIn("all files are whole", tenon("backup", "verify", "--from", saved))
        self.assertIn("equal digests", tenon("restore", "--from", saved, "--keyspace", "vault", "--into", "back"))
        self.addCleanup(tenon, "keyspace", "drop", "back", "--yes")
        self.assertEqual(tenon("get", "--keyspace", "back", "alice"), "100")

    def test_a_backup_outlasts_errors_and_has_the_files_of_a_folder(self):
        tenon, location = self.cluster.tenon, "s3://bank/a/b"
        for number in range(4):
            tenon("put", f"key{number}", "x" * 1000)
            self.proxy.faults += [503, None, "cut", None, "slow", 500]
            tenon("backup", "run", "--to", location, "--once", "--full-every", "1ms" if number == 2 else "1h")
        self.assertRegex(tenon("backup", "prune", "--from", location, "--keep", "1ms"), "removed 2 of 4")
        tenon("backup", "verify", "--from", location)
        folder = self.cluster.folder / "copy"
        for page in self.store.get_paginator("list_objects_v2").paginate(Bucket="bank"):
            for name in (entry["Key"] for entry in page["Contents"] if entry["Size"]):
                (folder / name).parent.mkdir(parents=True, exist_ok=True)
                (folder / name).write_bytes(self.store.get_object(Bucket="bank", Key=name)["Body"].read())
        for name, source in ("s3", location), ("folder", folder / "a/b"):
            tenon("restore", "--from", source, "--keyspace", "default", "--into", name)
            self.assertEqual(*(tenon("export", "--format", "tsv", "--keyspace", each) for each in ("default", name)))

    def test_lost_objects_raise_the_metric_and_start_a_full_backup(self) -> None:
        tenon, location = self.cluster.tenon, "s3://bank/lost"
        tenon("put", "alice", "100")
        tenon("backup", "run", "--to", location, "--once")
        pages = self.store.get_paginator("list_objects_v2").paginate(Bucket="bank", Prefix="lost/data/")
        for name in [entry["Key"] for page in pages for entry in page["Contents"]]:
            self.store.delete_object(Bucket="bank", Key=name)
        agent = self.cluster.background("backup", "run", "--to", location, "--every", "10m")
        self.addCleanup(tenon, "backup", "end", "main")
        self.addCleanup(agent.wait)
        self.addCleanup(agent.kill)

        def is_mended() -> bool:
            page = self.ask("GET", "/metrics").body.decode()
            is_damaged = re.search(r'tenon_findings{.*"backupDamaged".*} 1', page)
            return bool(is_damaged and re.search(r"tenon_backup_closed_timestamp_seconds{.*} [1-9]", page))

        eventually(is_mended)
        tenon("restore", "--from", location, "--keyspace", "default", "--into", "mended")
        self.assertEqual(tenon("get", "--keyspace", "mended", "alice"), "100")
        self.doCleanups()
        # Each keyspace with values can take a connection of its own in the next test.
        tenon("keyspace", "drop", "mended", "--yes")

    def test_the_requests_of_a_round_share_a_connection(self):
        self.proxy.faults.clear()
        self.proxy.connections.clear()
        self.cluster.tenon("backup", "run", "--to", "s3://bank/shared", "--once")
        # The round has at least seven requests. On a slow machine, a connection can rest too long.
        self.assertLessEqual(len(self.proxy.connections), 3)

    def test_a_wrong_secret_a_foreign_certificate_and_a_missing_server_are_errors(self):
        self.assertIn("SignatureDoesNotMatch", self.failure(AWS_SECRET_ACCESS_KEY="wrong"))
        self.assertIn("certificate problem", self.failure(AWS_CA_BUNDLE=""))
        other_name = f"https://localhost:{self.proxy.server_port}"
        self.assertIn("certificate subject name", self.failure(AWS_ENDPOINT_URL=other_name))
        self.assertIn("refused", self.failure(AWS_ENDPOINT_URL=f"http://127.0.0.1:{free_port()}").split(" at ")[1])
