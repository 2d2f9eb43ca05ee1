"""The commands of Docs/Guides/Kubernetes.md, under a load whose writes are checked.

usage: kube_steps.py FOLDER IMAGE PAUSE_IMAGE [STEP…], as called by Tests/Deploy/kubelet
"""

import base64
import contextlib
import functools
import itertools
import json
import shutil
import subprocess
import sys
import time
import urllib.request
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from datetime import datetime
from pathlib import Path
from typing import Any, cast

from cluster import ROOT, TENON
from commands import Failure, eventually, run
from hosts import Hosts
from kube_cluster import REGION, ZONES, Kubernetes
from writer import Writer

NAMESPACE = "tenon"
IMAGE = "tenon:" + run(TENON, "--version").stdout.split()[1]
# `admin` has all roles, until the operator gives the duties to different persons.
DUTIES = "duties: not separated (admin)"
NODE_FILES = ["ca.pem", "master.key", "node.json", "node.key", "node.pem"]


def expect(found: object, wanted: object, what: str) -> None:
    if found != wanted:
        raise Failure(f"{what}: {found!r} instead of {wanted!r}")


class Operator:
    """A person with `tenon` and `kubectl`, who reaches pods only through a forwarded port."""

    def __init__(self, kubernetes: Kubernetes) -> None:
        self.kubernetes, self.folder = kubernetes, kubernetes.folder
        (self.folder / "bin").mkdir()
        (self.folder / "bin/tenon").symlink_to(TENON)
        kubernetes.environment["PATH"] = f"{self.folder}/bin:{kubernetes.environment['PATH']}"
        self.shell(f"kubectl create namespace {NAMESPACE}")
        self.shell(f"kubectl config set-context --current --namespace {NAMESPACE}")
        policy = "pod-security.kubernetes.io/enforce=restricted"
        self.shell(f"kubectl label namespace {NAMESPACE} {policy}")

    def shell(self, command: str, status: int = 0) -> str:
        """Runs a command, and returns both its streams."""
        self._note(f"$ {command}")
        done = self.kubernetes.run("bash", "-ec", f"exec 2>&1; {command}", status=None)
        self._note(done.stdout)
        expect(done.returncode, status, f"{done.stdout}\nthe exit code of `{command}`")
        return done.stdout

    def _note(self, text: str) -> None:
        with (self.kubernetes.logs / "operator.log").open("a") as log:
            print(time.strftime("%T"), text, file=log)

    @contextlib.contextmanager
    def forwarding(self, target: str = "service/tenon") -> Iterator[None]:
        process = self.kubernetes.spawn(
            "kubectl", "port-forward", target, 7501, log="port-forward")
        try:
            eventually(lambda: run("ss", "-Hltn", "src", "127.0.0.1:7501").stdout,
                       what="the port is forwarded", pause=0.2)
            yield
        finally:
            process.terminate()
            process.wait()

    def pods(self, name: str = "tenon") -> dict[str, Any]:
        pods = self.kubernetes.get("pods", f"--selector=app.kubernetes.io/name={name}")["items"]
        return {pod["metadata"]["name"]: pod for pod in pods}

    def await_pods(self, count: int, name: str = "tenon") -> None:
        def is_ready(pod: Any) -> bool:
            containers = pod["status"].get("containerStatuses", [{}])
            return bool(containers[0].get("ready")) and "deletionTimestamp" not in pod["metadata"]

        eventually(lambda: [is_ready(pod) for pod in self.pods(name).values()] == [True] * count,
                   what=f"{count} pods of {name} are ready", pause=1)

    def containers(self) -> dict[str, str]:
        """Returns the ID of each running container, which every restart changes."""
        return {pod["metadata"]["name"]: pod["status"]["containerStatuses"][0]["containerID"]
                for pod in self.kubernetes.get("pods")["items"]}

    def await_health(self, count: int) -> None:
        """Waits for a status without problems, in which each node states its machine's place."""
        self.await_pods(count)

        def check() -> bool:
            status = json.loads(self.kubernetes.run("tenon", "status", "--json").stdout)
            findings = [finding["text"] for finding in status["findings"]]
            expect((status["verdict"], findings), ("serving", [DUTIES]), "the status")
            places = {name: f"city={REGION},dc={ZONES[pod['spec']['nodeName']]}"
                      for name, pod in self.pods().items()}
            expect({n["name"]: n["locality"] for n in status["nodes"]}, places, "the places")
            return True

        with self.forwarding():
            eventually(check, despite=(Failure,), what="the cluster is healthy", pause=2)

    def ask_gateway(self, certificates: str, address: str) -> None:
        etcdctl = self.kubernetes.inside(
            "/usr/bin/etcdctl", f"--endpoints=https://{address}:2379",
            f"--cacert={certificates}/ca.pem", f"--cert={certificates}/client.pem",
            f"--key={certificates}/client.key")
        value = str(time.time())
        eventually(lambda: self.kubernetes.run(*etcdctl, "put", "greeting", value),
                   despite=(Failure,), what="the gateway takes a write", pause=1)
        expect(self.kubernetes.run(*etcdctl, "get", "greeting").stdout.split(), ["greeting", value],
               "the gateway's answer")

    def spawn(self, *words: object, **options: Any) -> subprocess.Popen[str]:
        """Starts an application inside Kubernetes, as `Writer` expects of its hosts."""
        endpoints = f"--endpoints=tenon.{NAMESPACE}.svc:7501"
        return self.kubernetes.spawn(*self.kubernetes.inside(*words, endpoints), **options)


class Generated(Operator):
    """The cluster of deploy/topologies/kubernetes.json."""

    def __init__(self, kubernetes: Kubernetes) -> None:
        super().__init__(kubernetes)
        self.file = json.loads((ROOT / "deploy/topologies/kubernetes.json").read_text())
        self.s3 = self.file["backup"]
        places = sorted({f"{REGION}/{zone}" for zone in ZONES.values()})
        self.file["kubernetes"].update(image=IMAGE, places=places, cpu=1)
        self.file["backup"] = {"to": "/main", "claim": "backups", "every": "5s"}
        self.file["settings"] = {"segments": 16, "segment-bytes": "9MiB"}

    def render(self, nodes: int, options: str = "") -> str:
        self.file["kubernetes"]["nodes"] = nodes
        (self.folder / "cluster.json").write_text(json.dumps(self.file))
        return self.shell(f"tenon deploy render cluster.json {options}")

    def kubectl_apply(self, folder: str = "tenon-deploy", more: str = "", status: int = 0) -> str:
        return self.shell(f"kubectl apply --server-side -f {folder}/manifests.json {more}", status)

    def converge(self, options: str = "", status: int = 0) -> list[str]:
        """Runs `tenon deploy apply` and the commands that it prints, and returns these."""
        with self.forwarding():
            lines = self.shell(f"tenon deploy apply {options}", status).splitlines()
        steps = [line.removeprefix("next: ") for line in lines if line.startswith("next: ")]
        for step in steps:
            self.shell(step.replace("/usr/share/tenon/kubernetes", f"{ROOT}/deploy/kubernetes"))
        return steps

    def start(self) -> None:
        self.kubernetes.create({
            "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "backups"},
            "spec": {"accessModes": ["ReadWriteOnce"],
                     "resources": {"requests": {"storage": "1Gi"}}}})
        self.render(3)
        self.kubectl_apply()
        self.await_pods(3)
        founders = self.containers()
        self.converge()
        for line in self.shell(". tenon-deploy/env; env | grep ^TENON_").split():
            name, _, value = line.partition("=")
            self.kubernetes.environment[name] = value
        self.await_pods(2, "tenon-gateway")
        self.ask_gateway("tenon-deploy/ca/admin", f"tenon-gateway.{NAMESPACE}.svc")
        self.await_backup()
        self.await_health(3)
        self.expect_zones([1, 1, 1])
        self.expect_unchanged(founders)
        expect(self.converge(), [], "the steps of a second run")

    def guards(self) -> None:
        """No annotation has a secret, and Kubernetes refuses the keys of another folder."""
        before, secrets = self.containers(), self.kubernetes.get("secrets")["items"]
        expect([s["metadata"].get("annotations") for s in secrets], [None] * 9, "the annotations")
        self.render(3, "--out other")
        refusals = self.kubectl_apply("other", status=1)
        expect(refusals.count("field is immutable"), 7, f"{refusals}\nthe refused secrets and ban")
        expect("updates to statefulset spec" in refusals, True, f"{refusals}\nthe refused set")
        expect(self.kubernetes.get("secrets")["items"], secrets, "the secrets")
        self.kubernetes.get("configmap", "tenon-founded")
        self.expect_own_keys(3)
        self.expect_unchanged(before)

        shutil.copytree(self.folder / "tenon-deploy", self.folder / "s3")
        (self.folder / "s3.json").write_text(json.dumps(self.file | {"backup": self.s3}))
        self.shell("tenon deploy render s3.json --out s3")
        self.kubectl_apply("s3", "--dry-run=server")

    def restart(self) -> None:
        before = self.containers()
        self.shell("kubectl rollout restart statefulset/tenon")
        self.shell(f"{ROOT}/deploy/kubernetes/restart {NAMESPACE}")
        self.await_health(3)
        after = self.containers()
        expect([name for name in after if after[name] != before[name]],
               ["tenon-0", "tenon-1", "tenon-2"], "the restarted pods")
        births = [datetime.fromisoformat(pod["metadata"]["creationTimestamp"])
                  for pod in self.pods().values()]
        gaps = [(late - early).total_seconds() for early, late in itertools.pairwise(births)]
        expect(min(gaps) >= 30, True, f"whether each pod has waited for the last one ({gaps})")

    def delete(self) -> None:
        self.shell("kubectl delete pod tenon-0 --grace-period 1")
        self.await_health(3)

    def replace(self) -> None:
        """Loses a founder's volume. Its zone has one machine, whose kubelet knew the old secret."""
        (pod,) = (name for name, pod in self.pods().items() if pod["spec"]["nodeName"] == "m3")
        self.replace_volume(pod, "--founding-wait is never")

    def rejoin(self) -> None:
        """Loses the volume of a pod whose secret still has its used invitation."""
        self.replace_volume("tenon-4", "cannot join")

    def replace_volume(self, pod: str, refusal: str) -> None:
        (self.kubernetes.path_of(NAMESPACE, f"data-{pod}") / "data").rename(self.folder / pod)
        self.shell(f"kubectl delete pod {pod}")
        eventually(lambda: refusal in self.shell(f"kubectl logs {pod} || true"),
                   what="the node refuses its empty volume", pause=1)
        self.converge(f"--replace {pod}", status=1)
        self.await_health(self.replicas())
        expect(self.converge(), [], "the steps after the replacement")

    def grow(self) -> None:
        before = self.containers()
        self.render(5)
        self.kubectl_apply()
        expect(self.replicas(), 3, "the pods before the invitations")
        self.converge(status=1)
        self.await_health(5)
        expect(self.converge(), [], "the steps after the growth")
        self.expect_zones([1, 2, 2])
        self.expect_scrapes(7)
        # A kubelet brings the volumes of a pod up to date when the pod changes.
        self.shell("kubectl annotate pods --all grown=yes")
        eventually(self.kubelets_have_new_keys, what="the kubelets have the new secrets", pause=1)
        self.expect_own_keys(5)
        self.expect_unchanged(before)

    def drill(self) -> None:
        zone = "topology.kubernetes.io/zone=sh1"
        spared = next(name for name, pod in self.pods().items()
                      if ZONES[pod["spec"]["nodeName"]] != "sh1")
        count = self.replicas()
        with self.forwarding(f"pod/{spared}"):
            self.shell(
                "tenon drill run custom --lose dc=sh1 --like accounts --seconds 5 --rate 50 "
                f"--fault 'kubectl cordon -l {zone} && kubectl delete pod $TENON_DRILL_NODES' "
                f"--heal 'kubectl uncordon -l {zone}'")
        self.await_health(count)

    def shrink(self) -> None:
        self.render(3)
        self.kubectl_apply()
        self.converge(status=1)
        expect(self.replicas(), 5, "the pods before the confirmation")
        self.converge("--remove tenon-3 --remove tenon-4")
        self.await_health(3)
        self.expect_zones([1, 1, 1])

    def finish(self) -> None:
        self.ask_gateway("tenon-deploy/ca/admin", f"tenon-gateway.{NAMESPACE}.svc")
        with self.forwarding():
            self.shell("tenon verify")
        self.await_backup()

    def replicas(self) -> int:
        return int(self.kubernetes.get("statefulset", "tenon")["spec"]["replicas"])

    def await_backup(self) -> None:
        """Waits until the recovery key opens a round of all keyspaces from after this call."""
        now = time.strftime("%Y-%m-%dT%H:%M:%S~", time.gmtime())

        def has_round() -> bool:
            folder = self.kubernetes.path_of(NAMESPACE, "backups") / "main"
            keys = "tenon-deploy/recovery.key"
            text = self.shell(f"tenon backup list --from {folder} --keys {keys} --json")
            windows = json.loads(text)["windows"]
            return any(not window["keyspace"] and window["through"] > now for window in windows)

        eventually(has_round, despite=(Failure, KeyError), what="a round is complete", pause=2)

    def expect_unchanged(self, before: dict[str, str]) -> None:
        after = self.containers()
        expect([name for name in before if after[name] != before[name]], [], "the restarted pods")

    def expect_zones(self, counts: list[int]) -> None:
        machines = {pod["spec"]["nodeName"] for pod in self.pods().values()}
        expect(sorted(Counter(ZONES[m] for m in machines).values()), counts, "the machines by zone")

    def kubelets_have_new_keys(self) -> bool:
        volumes = "var/lib/kubelet/pods/*/volumes/*projected/secrets/tenon-4/master.key"
        # The mounts are visible only to the processes of their machine.
        return len({root for root in self.roots("kubelet") if any(root.glob(volumes))}) == 5

    @staticmethod
    def roots(*command: str) -> list[Path]:
        """Returns the root folders of the processes whose arguments begin with `command`."""
        found = []
        for process in Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                if (process / "cmdline").read_text().startswith("\0".join(command) + "\0"):
                    found.append(process / "root")
        return found

    def expect_own_keys(self, count: int) -> None:
        """Each node's container has its own master key, and no further file."""
        keys = []
        for root in self.roots("/usr/bin/tenon", "serve"):
            expect(sorted(f.name for f in (root / "etc/tenon").iterdir()), NODE_FILES, "the files")
            name = (root / "etc/hostname").read_text().strip()
            key = (root / "etc/tenon/master.key").read_text()
            own = self.folder / f"tenon-deploy/hosts/{name}/nodes/{name}/master.key"
            expect(key == own.read_text(), True, f"whether {name} has its key")
            keys.append(key)
        expect(len(set(keys)), count, "the different master keys")

    def expect_scrapes(self, count: int) -> None:
        """Gives Prometheus the secret as the Prometheus Operator does."""
        mount = Path("/etc/prometheus/secrets/tenon-prometheus")
        mount.mkdir(parents=True)
        for name, text in self.kubernetes.get("secret", mount.name)["data"].items():
            (mount / name).write_bytes(base64.b64decode(text))
        jobs = json.loads((mount / "jobs.yml").read_text())
        (self.folder / "prometheus.yml").write_text(
            json.dumps({"global": {"scrape_interval": "2s"}, "scrape_configs": jobs}))
        command = self.kubernetes.inside("prometheus", "--config.file=prometheus.yml",
                                         "--web.listen-address=127.0.0.1:9090")
        process = self.kubernetes.spawn(*command, log="prometheus")

        def check() -> bool:
            opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            with opener.open("http://127.0.0.1:9090/api/v1/targets") as answer:
                targets = json.load(answer)["data"]["activeTargets"]
            expect([t["lastError"] or t["health"] for t in targets], ["up"] * count, "the targets")
            return True

        eventually(check, despite=(Failure, OSError), what="Prometheus scrapes all pods", pause=1)
        process.terminate()
        process.wait()


def released(operator: Operator) -> None:
    """Starts the unchanged deploy/kubernetes/tenon.yaml, with the commands of its guide."""
    founders = ",".join(f"tenon-{pod}=tenon-{pod}.tenon:7501" for pod in range(3))
    operator.shell(f"tenon cert ca && tenon cert node --cluster {founders}")
    for node in "tenon-0", "tenon-1", "tenon-2":
        operator.shell(f"kubectl create secret generic {node} --from-file tenon-ca/{node}")
    operator.shell("kubectl create configmap tenon-founding --from-literal wait=3s")
    operator.shell(f"kubectl apply -f {ROOT}/deploy/kubernetes/tenon.yaml")
    operator.shell("kubectl wait statefulset/tenon --for=jsonpath=.status.readyReplicas=3 --timeout 5m")
    operator.shell("kubectl delete configmap tenon-founding")
    operator.kubernetes.environment.update(
        TENON_ENDPOINTS="127.0.0.1:7501", TENON_CERTS=f"{operator.folder}/tenon-ca/admin")
    with operator.forwarding():
        operator.shell("tenon keyspace alter default --survive dc && tenon put alice 100")
        expect(operator.shell("tenon get alice").strip(), "100", "the value")


def timed(name: str, step: Callable[[], object]) -> None:
    begin = time.monotonic()
    step()
    print(f"ok: {name} in {time.monotonic() - begin:.0f} s")


def follow_guide(operator: Generated, steps: Sequence[Callable[[Generated], None]]) -> None:
    timed("start", operator.start)
    writer = Writer(cast(Hosts, operator))
    for step in steps:
        begin = time.monotonic()
        timed(step.__name__, functools.partial(step, operator))
        print(f"    the longest pause of the writes: {writer.longest_pause(begin):.1f} s")
    expect(writer.finish(), 0, "the lost writes")
    print(f"ok: all {len(writer.writes)} acknowledged writes exist; errors: {writer.errors}")
    timed("the gateway, the replicas and the backup", operator.finish)


def main(folder: str, image: str, pause: str, *names: str) -> None:
    steps = [Generated.guards, Generated.restart, Generated.delete, Generated.replace,
             Generated.grow, Generated.rejoin, Generated.drill, Generated.shrink]
    chosen = [step for step in steps if not names or step.__name__ in names]
    if names != ("released",) and len(chosen) < len(names):
        sys.exit(f"unknown steps in {' '.join(names)}: see --help")
    if {"rejoin", "shrink"} & set(names) and "grow" not in names:
        sys.exit("the steps rejoin and shrink need the step grow")
    begin = time.monotonic()
    kubernetes = Kubernetes(Path(folder), image, IMAGE, pause)
    print(f"ok: Kubernetes in {time.monotonic() - begin:.0f} s")
    try:
        if names == ("released",):
            timed("the released file", lambda: released(Operator(kubernetes)))
        else:
            follow_guide(Generated(kubernetes), chosen)
    except BaseException:
        kubernetes.save_state()
        raise


if __name__ == "__main__":
    main(*sys.argv[1:])
