"""A real kube-apiserver keeps its objects and watches through the loss of a node and a gateway."""

import http.client
import json
import os
import secrets
import ssl
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

from authority import Authority
from cluster import ROOT, request
from servers import ClusterTest, Gateway, Process, active, eventually, free_port, run


class Kubernetes(ClusterTest):
    def start_apiserver(self, gateways, *flags):
        """Returns the words that call kubectl."""
        (certificate, key), port, token = self.certificate(), free_port(), secrets.token_hex()
        (self.folder / "tokens").write_text(f"{token},test,test,system:masters\n")
        settings = {
            "etcd-servers": ",".join(gateway.url for gateway in gateways), "secure-port": port,
            "bind-address": "127.0.0.1", "advertise-address": "127.0.0.1",
            "endpoint-reconciler-type": "none", "token-auth-file": self.folder / "tokens",
            "tls-cert-file": certificate, "tls-private-key-file": key, "cert-dir": self.folder,
            "service-account-issuer": "test", "service-account-key-file": key,
            "service-account-signing-key-file": key}
        Process(self, "kube-apiserver", *flags, *(f"--{name}={value}" for name, value in settings.items()))
        self.port, self.token, self.tls = port, token, ssl.create_default_context(cafile=certificate)
        return [
            "kubectl", "--kubeconfig", os.devnull, "--server", f"https://127.0.0.1:{port}",
            "--certificate-authority", certificate, "--token", token, "--cache-dir", self.folder]

    def test_objects_and_watches_survive(self):
        gateways = [Gateway(self).ready() for _ in range(2)]
        kubectl, names = self.start_apiserver(gateways), []

        def create_five():
            eventually("it is ready", lambda: run(*kubectl, "get", "ns", "default", status=None).stdout)
            for _ in range(5):
                names.append(f"map-{len(names):02}")
                run(*kubectl, "create", "configmap", names[-1])
        create_five()
        watch = Process(self, *kubectl, "get", "configmaps", "--watch", "--output", "name")
        self.cluster.control("kill", self.cluster.leader("etcd"))
        create_five()
        active(gateways).kill()
        create_five()
        eventually("the watch is complete", lambda: names[-1] in watch.output())
        self.assertEqual(watch.output().split(), [f"configmap/{name}" for name in names])
        listed = json.loads(run(*kubectl, "get", "configmaps", "--chunk-size=4", "-ojson").stdout)
        self.assertEqual([item["metadata"]["name"] for item in listed["items"]], names)

    def create(self, name: str) -> None:
        """Creates an object with a single request. kubectl would repeat some that fail."""
        answer = request(
            http.client.HTTPSConnection("127.0.0.1", self.port, context=self.tls, timeout=120),
            "POST", "/api/v1/namespaces/default/configmaps", json.dumps({"metadata": {"name": name}}),
            {"Authorization": f"Bearer {self.token}", "Content-Type": "application/json"})
        if answer.status != 201:
            logs = "\n".join(file.read_text() for file in self.folder.glob("*gateway*.log"))
            self.fail(f"{time.strftime('%T', time.gmtime())}: {answer.body}\n{logs}")

    def restart_everything(self, gateways: list[Gateway]) -> None:
        for is_active in False, True, True:
            gateway = next(each for each in gateways if (each is active(gateways)) == is_active)
            gateway.process.terminate()
            self.assertEqual(gateway.process.wait(), 0)
            gateway.start()
            gateway.ready()
        for node in "n1", "n2", "n3":
            self.tenon("node", "drain", node)
            self.cluster.control("restart", node)
            self.tenon("node", "undrain", node)
            self.tenon("node", "wait", node)

    def test_every_write_succeeds_during_a_rolling_restart_with_another_authority(self) -> None:
        ca, principal = Authority(self.folder / "pki"), "kube-apiserver-etcd-client"
        rules = ["etcd:/registry/ read,write,export", "etcd:compact_rev_key read,write"]
        flags, (certificate, key) = ca.gateway_flags(self, {principal: rules}), ca.issue(principal)
        gateways = [Gateway(self, *flags, "--client-cert-auth").ready() for _ in range(2)]
        for gateway in gateways:
            gateway.url = f"https://{gateway.address}"
        kubectl = self.start_apiserver(
            gateways, "--etcd-cafile", ca.file, "--etcd-certfile", certificate, "--etcd-keyfile", key)
        eventually("it is ready", lambda: run(*kubectl, "get", "ns", "default", status=None).stdout)
        run(*kubectl, "apply", "--dry-run=server", "-f", ROOT / "deploy/kubernetes/gateway.yaml")
        watch = Process(self, *kubectl, "get", "configmaps", "--watch", "--output", "name")
        names: list[str] = []
        is_done = threading.Event()

        def write() -> None:
            while not is_done.wait(0.03):
                self.create(name := secrets.token_hex(8))
                names.append(f"configmap/{name}")

        with ThreadPoolExecutor() as pool:
            writers = [pool.submit(write) for _ in range(3)]
            try:
                eventually("the watch runs", watch.output)
                self.restart_everything(gateways)
            finally:
                is_done.set()
        for writer in writers:
            writer.result()
        eventually("the watch is complete", lambda: sorted(watch.output().split()) == sorted(names))
        self.assertCountEqual(run(*kubectl, "get", "configmaps", "-oname").stdout.split(), names)
        print(f"all {len(names)} writes have succeeded")

    @unittest.skipUnless(os.environ.get("CHECKS"), "CHECKS names no program")
    def test_further_checks_pass_while_leaders_are_killed(self):
        checks, kills = Process(self, os.environ["CHECKS"], Gateway(self).ready().url), 0
        while checks.process.poll() is None:
            time.sleep(10)
            leader, kills = self.cluster.leader("etcd"), kills + 1
            self.cluster.control("kill", leader)
            time.sleep(5)
            self.cluster.control("restart", leader)
        print(f"{checks.output()}{kills} leaders were killed")
        self.assertEqual(checks.process.returncode, 0)
