"""The preflight of kubeadm accepts a gateway as its external etcd.

Tests/Etcd/run gives this test a network of its own. kubeadm runs dry, sees a read-only root, and
finds no programs, so it pulls no image and changes nothing.
"""

import json
import shutil

from authority import Authority
from servers import ClusterTest, Gateway, run

# These checks ask whether the machine can be a node of Kubernetes.
HOST_CHECKS = [
    "NumCPU", "Mem", "Swap", "CRI", "SystemVerification", "KubeletVersion",
    "FileContent--proc-sys-net-ipv4-ip_forward",
    *(f"FileExisting-{name}" for name in ("losetup", "mount", "cp")),
]
SANDBOX = 'mount --bind "$0" "$0" && mount -o remount,bind,ro / && PATH=$0 exec "$@"'


class Kubeadm(ClusterTest):
    def preflight(self, gateway: Gateway, ca: Authority, status: int | None) -> str:
        certificate, key = ca.issue("kube-apiserver-etcd-client")
        external = {"endpoints": [f"https://{gateway.address}"], "caFile": ca.file,
                    "certFile": certificate, "keyFile": key}
        node = {"name": "localhost", "criSocket": f"unix://{self.folder}/no-runtime",
                "imagePullPolicy": "Never", "ignorePreflightErrors": HOST_CHECKS}
        parts: list[dict[str, object]] = [
            {"kind": "InitConfiguration", "nodeRegistration": node,
             "localAPIEndpoint": {"advertiseAddress": "192.0.2.1"}},
            {"kind": "ClusterConfiguration", "etcd": {"external": external},
             "kubernetesVersion": run("kubeadm", "version", "-o", "short").stdout.strip()}]
        file = self.folder / "kubeadm.yaml"
        file.write_text("\n---\n".join(
            json.dumps(part | {"apiVersion": "kubeadm.k8s.io/v1beta4"}, default=str) for part in parts))
        return str(run(
            "unshare", "--mount", "sh", "-c", SANDBOX, self.folder, shutil.which("kubeadm"),
            "init", "phase", "preflight", "--dry-run", "--config", file, status=status,
            env={"KUBEADM_INIT_DRYRUN_DIR": str(self.folder)}).stderr)

    def test_the_preflight_passes_and_refuses_an_old_version(self) -> None:
        self.assertEqual(run("ip", "route").stdout, "", "the test needs a network of its own")
        ca = Authority(self.folder / "pki")
        flags = *ca.gateway_flags(self, {}), "--client-cert-auth"
        gateway = Gateway(self, *flags).ready()
        self.assertNotIn("ExternalEtcd", self.preflight(gateway, ca, 0))
        gateway.process.terminate()
        gateway.process.wait()
        old = Gateway(self, *flags, "--etcd-version", "3.5.13").ready()
        self.assertIn("[ERROR ExternalEtcdVersion]", self.preflight(old, ca, None))
