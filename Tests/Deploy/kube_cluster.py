"""A real Kubernetes with five machines in three zones, in the namespaces of Tests/Deploy/kubelet.

Each machine is a kubelet and a containerd with folders of their own. All share one bridge.
Control groups are read-only, so no limit of a pod is enforced.
"""

import json
import os
import secrets
import shlex
import socket
import subprocess
from pathlib import Path
from typing import Any

from commands import Failure, eventually, run

REGION = "shanghai"
ZONES = {"m1": "sh1", "m2": "sh2", "m3": "sh3", "m4": "sh1", "m5": "sh2"}
BRIDGE, ADDRESS, PODS, SERVICES = "kube0", "10.88.0.1", "10.88.0.0/16", "10.96.0.0/24"
VOLUMES_OF_MACHINE = 3
# The kubelet would otherwise change these settings of the kernel.
KERNEL = {"kernel/panic": 10, "kernel/panic_on_oops": 1, "vm/overcommit_memory": 1,
          "vm/panic_on_oom": 0, "kernel/keys/root_maxkeys": 1_000_000,
          "kernel/keys/root_maxbytes": 25_000_000}

CONTAINERD = """
version = 2
[plugins."io.containerd.internal.v1.opt"]
path = "/var/lib/containerd/opt"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
disable_cgroup = true
disable_apparmor = true
restrict_oom_score_adj = true
cni = {{ bin_dir = "/usr/lib/cni", conf_dir = "{home}/cni" }}
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
options = {{ BinaryName = "{runc}" }}
"""

MACHINE = """
mount -t tmpfs tmpfs /run
mount --bind lib /var/lib
mount --bind "$LOGS" /var/log
mount --make-rshared /
containerd --config containerd.toml &
until [ -S /run/containerd/containerd.sock ]; do sleep 0.2; done
export CONTAINERD_NAMESPACE=k8s.io
ctr images import "$PAUSE"
ctr images import "$IMAGE"
ctr images tag "$NAME" "docker.io/library/$NAME"
exec kubelet "$@"
"""

COREFILE = """
.:53 {{
    bind {address}
    kubernetes cluster.local {{
        kubeconfig {kubeconfig} test
        ttl 30
    }}
    loadbalance
}}
"""


class Kubernetes:
    """Starts the cluster. `name` is the name of the archive `image`, as in tenon:VERSION."""

    def __init__(self, folder: Path, image: str, name: str, pause: str) -> None:
        self.folder, self.logs = folder, folder / "logs"
        self.logs.mkdir()
        self._kubeconfig = folder / "kubeconfig"
        self.environment = {
            "PATH": os.environ["PATH"], "HOME": str(folder), "KUBECONFIG": str(self._kubeconfig)}
        self._isolate()
        self._start_control_plane()
        for number, machine in enumerate(ZONES, 1):
            self._start_machine(machine, number, {"IMAGE": image, "NAME": name, "PAUSE": pause})
        self._add_volumes()
        eventually(self._is_ready, what="all machines are ready", pause=1)

    def run(self, *words: object, **options: Any) -> subprocess.CompletedProcess[str]:
        """Runs a command of the operator, for whom no name of the cluster resolves."""
        return run(*words, env=self.environment, cwd=self.folder, **options)

    def spawn(self, *words: object, log: str, **options: Any) -> subprocess.Popen[str]:
        with (self.logs / f"{log}.log").open("a") as file:
            standard: dict[str, Any] = {"stdin": subprocess.DEVNULL, "stdout": file, "stderr": file,
                                        "env": self.environment, "cwd": self.folder}
            return subprocess.Popen(list(map(str, words)), text=True, **standard | options)

    def inside(self, *words: object) -> list[object]:
        """Returns a command that resolves names as a pod in another namespace does."""
        bind = f"mount --bind {shlex.quote(str(self.folder))}/resolv.conf /etc/resolv.conf"
        return ["unshare", "--mount", "sh", "-ec", f'{bind}; exec "$@"', "-", *words]

    def get(self, *words: object) -> Any:
        return json.loads(self.run("kubectl", "get", "--output=json", *words).stdout)

    def create(self, *objects: object) -> None:
        text = json.dumps({"apiVersion": "v1", "kind": "List", "items": objects})
        self.run("kubectl", "create", "--filename=-", input=text)

    def path_of(self, namespace: str, claim: str) -> Path:
        """Returns the folder behind a PersistentVolumeClaim."""
        volume: str = self.get("-n", namespace, "pvc", claim)["spec"]["volumeName"]
        return self.folder / "volumes" / volume

    def save_state(self) -> None:
        for kind in "pods,pvc,statefulsets,nodes", "events":
            self.spawn("kubectl", "get", kind, "--all-namespaces", "-owide", log="state").wait()

    def _write(self, name: str, text: object) -> Path:
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text if isinstance(text, str) else json.dumps(text))
        return path

    def _isolate(self) -> None:
        if os.getppid() != 1 or any(state != "DOWN" for state in self._link_states()):
            raise Failure("these are the machine's own namespaces: run Tests/Deploy/kubelet")
        socket.sethostname("operator")
        for path in "/run", "/var/log", "/var/lib":
            run("mount", "-t", "tmpfs", "tmpfs", path)
        upper, scratch = self.folder / "etc", self.folder / "etc.work"
        upper.mkdir()
        scratch.mkdir()
        run("mount", "-t", "overlay", "overlay", "/etc",
            "-o", f"lowerdir=/etc,upperdir={upper},workdir={scratch}")
        Path("/etc/resolv.conf").unlink(missing_ok=True)
        Path("/etc/resolv.conf").write_text("nameserver 127.0.0.1\n")
        self._write("resolv.conf", f"nameserver {ADDRESS}\nsearch cluster.local\noptions ndots:5\n")

        run("mount", "--bind", "/proc/sys", "/proc/sys")
        # These settings belong to the network namespace, so they stay writable.
        run("mount", "--bind", "/proc/sys/net", "/proc/sys/net")
        shared = run("findmnt", "--submounts", "--list", "--noheadings", "--output=TARGET", "/sys")
        for path in "/proc/sys", *shared.stdout.split():
            run("mount", "-o", "remount,bind,ro", path)
        for name, value in KERNEL.items():
            run("mount", "--bind", self._write(f"kernel/{name}", f"{value}\n"), f"/proc/sys/{name}")

        run("ip", "link", "set", "lo", "up")
        # Without an address of its own, a bridge takes that of a pod, and changes it with the pods.
        run("ip", "link", "add", BRIDGE, "address", "02:00:00:00:00:01", "up", "type", "bridge")
        run("ip", "address", "add", f"{ADDRESS}/16", "dev", BRIDGE)
        run("ip", "route", "add", SERVICES, "dev", BRIDGE)

    @staticmethod
    def _link_states() -> list[str]:
        return [link["operstate"] for link in json.loads(run("ip", "--json", "link").stdout)]

    def _start_control_plane(self) -> None:
        token, key = secrets.token_hex(), self.folder / "accounts.key"
        run("openssl", "genrsa", "-out", key, 2048)
        server = {"server": f"https://{ADDRESS}:6443",
                  "certificate-authority": str(self.folder / "apiserver.crt")}
        self._write("kubeconfig", {
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": server}],
            "users": [{"name": "test", "user": {"token": token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]})
        self.spawn("etcd", "--data-dir=/run/etcd", "--listen-client-urls=http://127.0.0.1:2379",
                   "--advertise-client-urls=http://127.0.0.1:2379", log="etcd")
        self.spawn(
            "kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", f"--cert-dir={self.folder}",
            f"--bind-address={ADDRESS}", f"--advertise-address={ADDRESS}",
            f"--service-cluster-ip-range={SERVICES}", "--authorization-mode=RBAC",
            "--token-auth-file", self._write("tokens", f"{token},test,test,system:masters\n"),
            "--service-account-issuer=test", f"--service-account-key-file={key}",
            f"--service-account-signing-key-file={key}",
            "--kubelet-preferred-address-types=InternalIP",
            # From 1.35 on, a pod gets the region and the zone of its machine by default.
            "--feature-gates=PodTopologyLabelsAdmission=true", log="apiserver")
        eventually(lambda: self.run("kubectl", "get", "--raw=/readyz"), despite=(Failure,),
                   what="the API server is ready", pause=1)
        access = f"--kubeconfig={self._kubeconfig}"
        for program in "kube-controller-manager", "kube-scheduler":
            self.spawn(program, access, "--leader-elect=false", "--secure-port=0", log=program)
        self.spawn("kube-proxy", access, "--proxy-mode=nftables", "--hostname-override=m1",
                   "--conntrack-max-per-core=0", "--oom-score-adj=0", log="kube-proxy")
        corefile = COREFILE.format(address=ADDRESS, kubeconfig=self._kubeconfig)
        self.spawn("coredns", "-conf", self._write("Corefile", corefile), log="coredns")

    def _start_machine(self, machine: str, number: int, images: dict[str, str]) -> None:
        home, logs, runc = self.folder / machine, self.logs / machine, f"{machine}/runc"
        (home / "lib").mkdir(parents=True)
        logs.mkdir()
        self._write(runc, '#!/bin/sh\nexec runc --rootless=true "$@"\n').chmod(0o755)
        self._write(
            f"{machine}/containerd.toml", CONTAINERD.format(home=home, runc=self.folder / runc))
        addresses = {"subnet": PODS, "gateway": ADDRESS,
                     "rangeStart": f"10.88.{number}.2", "rangeEnd": f"10.88.{number}.250"}
        self._write(f"{machine}/cni/pods.conf", {
            "cniVersion": "1.0.0", "name": "pods", "type": "bridge", "bridge": BRIDGE,
            "ipam": {"type": "host-local", "ranges": [[addresses]]}})
        settings = self._write(f"{machine}/kubelet.json", {
            "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
            "address": ADDRESS, "port": 10300 + number, "healthzPort": 0,
            "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
            "authorization": {"mode": "AlwaysAllow"},
            "clusterDNS": [ADDRESS], "clusterDomain": "cluster.local", "resolvConf": "",
            "cgroupsPerQOS": False, "enforceNodeAllocatable": [], "failSwapOn": False,
            "featureGates": {"KubeletInUserNamespace": True}, "oomScoreAdj": 0,
            "makeIPTablesUtilChains": False, "localStorageCapacityIsolation": False,
            "evictionHard": {"memory.available": "1Mi"}, "imageGCHighThresholdPercent": 100})
        prefix = "topology.kubernetes.io"
        labels = f"{prefix}/region={REGION},{prefix}/zone={ZONES[machine]}"
        self.spawn(
            "unshare", "--mount", "sh", "-ec", MACHINE, "-", f"--config={settings}",
            f"--kubeconfig={self._kubeconfig}", f"--hostname-override={machine}",
            f"--node-ip={ADDRESS}", f"--node-labels={labels}",
            log=machine, cwd=home, env=self.environment | images | {"LOGS": str(logs)})

    def _add_volumes(self) -> None:
        """Adds local volumes, which a claim gets when its pod has a machine."""
        objects: list[object] = [{
            "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass",
            "metadata": {"name": "local",
                         "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
            "provisioner": "kubernetes.io/no-provisioner",
            "volumeBindingMode": "WaitForFirstConsumer"}]
        for machine in ZONES:
            rule = {"key": "kubernetes.io/hostname", "operator": "In", "values": [machine]}
            for number in range(VOLUMES_OF_MACHINE):
                path = self.folder / "volumes" / f"{machine}-{number}"
                (path / "lost+found").mkdir(parents=True)
                objects.append({
                    "apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": path.name},
                    "spec": {
                        "storageClassName": "local", "accessModes": ["ReadWriteOnce"],
                        "capacity": {"storage": "100Gi"}, "local": {"path": str(path)},
                        "nodeAffinity": {
                            "required": {"nodeSelectorTerms": [{"matchExpressions": [rule]}]}}}})
        self.create(*objects)

    def _is_ready(self) -> bool:
        machines = self.get("nodes")["items"]
        return len(machines) == len(ZONES) and not any(m["spec"].get("taints") for m in machines)
