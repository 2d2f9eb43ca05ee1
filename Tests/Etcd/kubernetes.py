"""A real kube-apiserver keeps its objects and watches through the loss of a node and a gateway."""

import json
import os
import secrets
import time
import unittest

from servers import ClusterTest, Gateway, Process, active, eventually, free_port, run


class Kubernetes(ClusterTest):
    def start_apiserver(self, gateways):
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
        Process(self, "kube-apiserver", *(f"--{name}={value}" for name, value in settings.items()))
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
