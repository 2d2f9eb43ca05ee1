"""The image, as the three pods of the Kubernetes file. Each pod gets a network namespace."""

import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import unittest

import yaml

from support import ROOT, WORK, built, eventually, run

MANIFEST = ROOT / "deploy/kubernetes/tenon.yaml"
USER = "65532:65532"


class Pods(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(tempfile.mkdtemp(dir=WORK, prefix="pods-"))
        self.addCleanup(shutil.rmtree, self.folder)
        self.buildah = ["buildah", "--root", self.folder / "store", "--runroot",
                        self.folder / "run", "--storage-driver", "vfs"]
        pods = list(yaml.safe_load_all(MANIFEST.read_text()))[-1]["spec"]["template"]["spec"]
        self.spec = pods["containers"][0]
        (self.folder / "hosts").touch()
        self.hub = self.add_namespace("hub")
        run("ip", "-n", self.hub, "link", "add", "hub", "up", "type", "bridge")
        run("ip", "-n", self.hub, "address", "add", "10.9.0.100/24", "dev", "hub")
        self.client = self.add_container()

    def add_namespace(self, name):
        namespace = f"tenon-{os.getpid()}-{name}"
        run("ip", "netns", "add", namespace)
        self.addCleanup(run, "ip", "netns", "delete", namespace)
        run("ip", "-n", namespace, "link", "set", "lo", "up")
        return namespace

    def add_container(self):
        return run(*self.buildah, "from", "--quiet", f"oci-archive:{built('*.oci.tar')}")

    def command(self, namespace, container, options, *arguments):
        return list(map(str, [
            "ip", "netns", "exec", namespace, *self.buildah, "run", "--isolation", "chroot",
            "--no-hosts", f"--volume={self.folder}/hosts:/etc/hosts:ro", *options, container,
            "tenon", *arguments]))

    def tenon(self, *arguments):
        options = ["--user=0", f"--volume={self.folder}:/work", "--workingdir=/work",
                   "--env=TENON_CERTS=tenon-ca/admin",
                   "--env=TENON_ENDPOINTS=tenon-0.tenon:7501,tenon-1.tenon:7501"]
        return run(*self.command(self.hub, self.client, options, *arguments))

    def environment(self, pod):
        """Returns the variables that Kubernetes gives to a pod."""
        fields = {"metadata.name": f"tenon-{pod}",
                  "metadata.labels['topology.kubernetes.io/zone']": f"eu-west-1{'abc'[pod]}"}
        variables = {}
        for item in self.spec["env"]:
            source = item.get("valueFrom", {})
            if "configMapKeyRef" in source:
                text = {"wait": "3s"}[source["configMapKeyRef"]["key"]]
            else:
                text = item.get("value") or fields[source["fieldRef"]["fieldPath"]]
            variables[item["name"]] = re.sub(r"\$\((\w+)\)", lambda name: variables[name[1]], text)
        return variables

    def start(self, pod):
        namespace = self.add_namespace(pod)
        run("ip", "-n", self.hub, "link", "add", f"pod{pod}", "up", "master", "hub", "type", "veth",
            "peer", "eth0", "netns", namespace)
        run("ip", "-n", namespace, "address", "add", f"10.9.0.{pod + 1}/24", "dev", "eth0")
        run("ip", "-n", namespace, "link", "set", "eth0", "up")
        sources = {"data": self.folder / f"data-{pod}",
                   "certs": self.folder / f"tenon-ca/tenon-{pod}"}
        (sources["data"] / "lost+found").mkdir(parents=True)
        run("chown", "-R", USER, *sources.values())
        options = [f"--env={name}={text}" for name, text in self.environment(pod).items()]
        for mount in self.spec["volumeMounts"]:
            mode = "ro" if mount.get("readOnly") else "rw"
            options.append(f"--volume={sources[mount['name']]}:{mount['mountPath']}:{mode}")
        node = subprocess.Popen(
            self.command(namespace, self.add_container(), options, "serve", "--log-level=warning"),
            stdin=subprocess.DEVNULL)
        self.addCleanup(self.stop, namespace, node)
        return namespace, node

    def stop(self, namespace, node):
        for process in run("ip", "netns", "pids", namespace).split():
            if pathlib.Path(f"/proc/{process}/comm").read_text().strip() == "tenon":
                os.kill(int(process), signal.SIGTERM)
        self.assertEqual(node.wait(timeout=30), 0)

    def probe(self, pod, kind):
        """Asks like the kubelet, which uses the pod's address and trusts any certificate."""
        path = self.spec[kind]["httpGet"]["path"]
        return run("ip", "netns", "exec", self.hub, "curl", "--silent", "--fail", "--insecure",
                   "--noproxy", "*", f"https://10.9.0.{pod + 1}:7601{path}")

    def test_the_file_is_valid(self):
        run("kubernetes-validate", "--strict", MANIFEST)

    def test_the_image_has_libcurl(self) -> None:
        # Nothing listens in the new namespace.
        options = ["--env=AWS_ENDPOINT_URL=http://127.0.0.1:9000", "--env=AWS_ACCESS_KEY_ID=a",
                   "--env=AWS_SECRET_ACCESS_KEY=b"]
        command = self.command(self.hub, self.client, options, "backup", "list", "--from=s3://bank/t")
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        self.assertIn("Connection refused", done.stderr)

    def test_three_pods_form_a_cluster_that_survives_a_zone(self):
        self.tenon("cert", "ca")
        self.tenon("cert", "node", "--cluster", self.environment(0)["TENON_CLUSTER"])
        nodes = [self.start(pod) for pod in range(3)]
        for pod in range(3):
            eventually(lambda: self.probe(pod, "livenessProbe"))
        # As in Kubernetes, the name of a pod resolves only after its start.
        (self.folder / "hosts").write_text(
            "".join(f"10.9.0.{pod + 1} tenon-{pod}.tenon\n" for pod in range(3)))
        for pod in range(3):
            eventually(lambda: self.probe(pod, "readinessProbe"))
        eventually(lambda: self.tenon("keyspace", "alter", "default", "--survive", "dc"))
        self.tenon("put", "alice", "100")
        self.stop(*nodes[0])
        self.assertEqual(self.tenon("get", "alice"), "100")
