"""The steps of the role `tenon` on one host. Each prints JSON, and may be interrupted and repeated.

    check             refuses a host of another cluster, and changes nothing
    nodes             writes the files of the nodes, and starts the stopped nodes
    services          the same for the other services; disables those that the plan lacks
    partner           refuses a partner's backup in a folder that the follower cannot read
    install FILE      installs the package
    restart UNIT      restarts a node or the gateway
    retire CLUSTER    disables all services of this cluster

The steps without an argument read the plan of templates/plan.j2 from standard input. It contains
secrets, so no message may quote it. No step deletes data, or replaces a master key or a member's certificates.
"""

import base64
import contextlib
import ctypes
import fcntl
import hashlib
import http.client
import json
import os
import pwd
import re
import ssl
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from typing import Any

SETTINGS = Path("/etc/tenon")
CLUSTER_ID = SETTINGS / "cluster-id"
FOUNDING = Path("/run/tenon-founding")
UNITS = Path("/etc/systemd/system")
PACKAGED_UNITS = Path("/lib/systemd/system")
# The name sorts before `override.conf`, so the changes of `systemctl edit` win.
DROP_IN = "10-topology.conf"
CLIENT_FILES = "ca.pem", "client.pem", "client.key"
# The seconds for which a new process must live. A wrong setting, key or folder ends it sooner.
NODE_TRIAL, SERVICE_TRIAL = 2, 5
# The seconds within which a gateway must be ready.
GATEWAY_WAIT = 120
# The seconds within which a follower's host must see the folder of a new backup. NFS caches a miss.
FOLDER_WAIT = 70
# The seconds without an answer to a health check after which a node counts as hung.
HUNG_AFTER = 15
# The result of adjtimex(2) for a clock that is not synchronised.
TIME_ERROR = 5

changes: list[str] = []


class Refusal(Exception):
    """The step cannot continue. The text names the remedy."""


def run(*command: str, check: bool = True) -> subprocess.CompletedProcess[str]:
    environment = {**os.environ, "DEBIAN_FRONTEND": "noninteractive", "LC_ALL": "C"}
    done = subprocess.run(
        command, stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace",
        env=environment, check=False,
    )
    if check and done.returncode != 0:
        raise Refusal(f"`{' '.join(command)}` has failed:\n{done.stdout}{done.stderr}")
    return done


def read(path: Path) -> str:
    """Returns the text of a file; empty if it is missing."""
    try:
        return path.read_text(errors="replace")
    except FileNotFoundError:
        return ""


def own(path: Path, user: str, mode: int) -> None:
    account, state = pwd.getpwnam(user), path.stat()
    if (state.st_uid, state.st_mode & 0o777) != (account.pw_uid, mode):
        os.chown(path, account.pw_uid, account.pw_gid)
        path.chmod(mode)
        changes.append(str(path))


def make_folder(path: Path, user: str) -> None:
    path.mkdir(0o700, parents=True, exist_ok=True)
    own(path, user, 0o700)


def write(path: Path, text: str, user: str = "root") -> None:
    """Replaces a file durably and at once. Only the files of root are readable for others."""
    mode = 0o644 if user == "root" else 0o600
    if read(path) != text:
        draft, account = path.with_name(f".{path.name}.new"), pwd.getpwnam(user)
        draft.unlink(missing_ok=True)
        with open(os.open(draft, os.O_WRONLY | os.O_CREAT | os.O_EXCL, mode), "w") as file:
            os.fchown(file.fileno(), account.pw_uid, account.pw_gid)
            file.write(text)
            file.flush()
            os.fsync(file.fileno())
        draft.replace(path)
        folder = os.open(path.parent, os.O_RDONLY)
        os.fsync(folder)
        os.close(folder)
        changes.append(str(path))
    own(path, user, mode)


def remove(path: Path) -> None:
    if path.exists():
        path.unlink()
        changes.append(str(path))


def install(package: str) -> None:
    command = [
        "apt-get", "install", "--yes", "--quiet", "--allow-downgrades", "--no-install-recommends",
        "--no-remove", "-oDPkg::Lock::Timeout=300", "-oDPkg::Options::=--force-confold", package,
    ]
    # needrestart would restart the nodes of all hosts at the same time.
    os.environ["NEEDRESTART_SUSPEND"] = "1"
    if run(*command, check=False).returncode != 0:
        # An installation was interrupted, or the lists of packages are old.
        run("dpkg", "--force-confold", "--configure", "--pending", check=False)
        run("apt-get", "update", "--quiet", check=False)
        run(*command)
    changes.append(package)


class Unit:
    """A service of systemd.

    Its drop-in has a digest of all its settings, as a variable. The environment of a process thus
    tells whether the process has started with the present settings.
    """

    def __init__(self, name: str) -> None:
        self.name = name + ".service"
        self.drop_in = UNITS / f"{self.name}.d" / DROP_IN

    def show(self, key: str) -> str:
        return run("systemctl", "show", "--value", "--property", key, self.name).stdout.strip()

    def process(self) -> int:
        return int(self.show("MainPID"))

    def configure(self, text: str, inputs: Iterable[Path]) -> None:
        """Writes the drop-in. The files in `inputs` must have their final contents."""
        digest = hashlib.sha256(json.dumps([text, *map(read, inputs)]).encode()).hexdigest()
        self.drop_in.parent.mkdir(exist_ok=True)
        write(self.drop_in, f"{text}Environment=SETTINGS_DIGEST={digest}\n")
        if digest not in self.show("Environment"):
            run("systemctl", "daemon-reload")

    def is_stale(self) -> bool:
        """Whether a process runs with former settings, or with a program that was replaced."""
        process, stamp = Path(f"/proc/{self.process()}"), read(self.drop_in).rpartition("=")[2]
        try:
            is_replaced = os.readlink(process / "exe").endswith(" (deleted)")
            return is_replaced or stamp.strip().encode() not in (process / "environ").read_bytes()
        except (FileNotFoundError, ProcessLookupError):
            return False

    def enable(self) -> None:
        if self.show("UnitFileState") != "enabled":
            run("systemctl", "enable", self.name)
            changes.append(self.name)

    def disable(self) -> None:
        run("systemctl", "disable", "--now", self.name)
        run("systemctl", "reset-failed", self.name, check=False)

    def kill(self) -> None:
        """Ends a process that would not answer a request to stop."""
        run("systemctl", "kill", "--signal=KILL", self.name, check=False)

    def restart(self, trial: int) -> None:
        run("systemctl", "restart", self.name, check=False)
        changes.append(self.name)
        process = self.process()
        time.sleep(trial)
        if process == 0 or self.process() != process:
            raise self.failure("has ended")

    def failure(self, problem: str) -> Refusal:
        log = run("journalctl", "--lines=8", "--output=cat", "--unit", self.name, check=False)
        return Refusal(f"{self.name} {problem}. Its log ends with:\n{log.stdout}")


class Plan:
    """The wishes for this host."""

    def __init__(self, text: str) -> None:
        self.wishes: dict[str, Any] = json.loads(base64.b64decode(text))
        self.files: dict[str, str] = self.wishes["files"]
        self.host: str = self.wishes["host"]
        # Empty until the cluster has answered.
        self.cluster = self.files.get("cluster-id", "")
        self.nodes = [Node(self, entry) for entry in self.wishes["nodes"]]

    def file(self, path: str) -> str:
        if path not in self.files:
            raise Refusal(f"the folder lacks {path}: run `tenon deploy render`")
        return self.files[path]

    def drop_in(self, unit: Unit) -> str:
        return self.file(f"hosts/{self.host}/systemd/{unit.name}.d/topology.conf")

    def authorities(self) -> list[str]:
        """Returns the folder's CAs. During a rotation, the old one follows the new one."""
        return certificates(self.file("ca/ca.pem"))

    def trusts(self, authorities: Path) -> bool:
        """Whether the file has one of the folder's CAs."""
        return not set(self.authorities()).isdisjoint(certificates(read(authorities)))

    def extend_trust(self, authorities: Path) -> None:
        """Adds the folder's CA to the file, if it succeeds a lost one there."""
        if self.trusts(authorities) and self.authorities()[0] not in certificates(read(authorities)):
            write(authorities, self.file("ca/ca.pem"), authorities.owner())


def certificates(text: str) -> list[str]:
    return re.findall(r"-----BEGIN CERTIFICATE-----([^-]*)", text)


class Node:
    def __init__(self, plan: Plan, entry: Mapping[str, Any]) -> None:
        self.plan, self.name, self.data = plan, str(entry["name"]), Path(entry["data"])
        self.is_founding = bool(entry["founder"]) and not plan.cluster
        self.is_named = not {self.name, plan.host}.isdisjoint(plan.wishes["replace"])
        self.source = f"hosts/{plan.host}/nodes/{self.name}/"
        self.folder, self.unit = SETTINGS / self.name, Unit("tenon@" + self.name)
        self.certs, self.key = self.folder / "certs", self.folder / "master.key"

    def has(self, *names: str) -> bool:
        return any((self.data / name).exists() for name in names)

    def has_data(self) -> bool:
        """Whether the node has served. A refused start leaves files, but no log."""
        return self.has("directory") or any(self.data.glob("cell-0/log/*"))

    def is_vacant(self) -> bool:
        """Whether the node can start only with an invitation."""
        is_usable = self.has_data() and not self.has("outdated")
        return not (is_usable or self.is_founding or self.unit.process())

    def settings(self) -> dict[str, Any]:
        return dict(json.loads(read(self.folder / "node.json") or "{}"))

    def health(self, check: str) -> str:
        """Returns the reason why a health check fails; empty if it passes."""
        address = re.sub(r"^0\.0\.0\.0:", "127.0.0.1:", self.settings()["http"])
        # The check sends no secret, and the node's certificate may lack this address.
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        client = http.client.HTTPSConnection(address, timeout=HUNG_AFTER, context=context)
        try:
            with contextlib.closing(client):
                client.request("GET", f"/health/{check}")
                answer = client.getresponse()
                return "" if answer.status == 200 else answer.read().decode(errors="replace")
        except (OSError, http.client.HTTPException) as error:
            return repr(error)

    def is_out_of_service(self) -> bool:
        """Whether the node runs, but no tablet counts on it. Its restart then needs no other node."""
        if not self.unit.process():
            return False
        if self.health("live"):
            return True
        return bool(self.plan.wishes["downgrade"]) and "no majority" in self.health("ready")

    def is_ailing(self) -> bool:
        """Whether a rollback finds the node unready. It may still vote, so it gets a drain."""
        if not (self.plan.wishes["downgrade"] and self.unit.process() and self.unit.is_stale()):
            return False
        reason = self.health("ready")
        return bool(reason) and not re.search("draining|leaving", reason)

    def check(self) -> list[str]:
        """Returns warnings."""
        if self.has_data() and not (self.certs / "node.pem").exists():
            raise Refusal(
                f"{self.data} has data, but {self.certs} has no certificate: restore "
                f"{self.folder}, or move the data away and give -e tenon_replace={self.name}"
            )
        if self.data.is_dir() and not (is_unused(self.data) or self.data.owner() == "tenon"):
            raise Refusal(f"{self.data} has files of another user: give {self.name} its own directory")
        present = self.settings().get("cluster")
        wanted = json.loads(self.plan.file(self.source + "node.json")).get("cluster")
        if self.has("node") and (self.folder / "node.json").exists() and present != wanted:
            raise Refusal(
                f"{self.data} belongs to a cluster with other founders ({present or 'unknown'}): "
                "use the folder that has deployed it, or move the data away"
            )
        warnings = []
        copy = self.plan.files.get(self.source + "master.key", "").split()
        if copy and read(self.key).split()[:1] not in ([], copy[:1]):
            warnings.append(f"{self.key} has another key, and stays: adopt.yml copies it")
        if self.is_named and not self.is_vacant():
            warnings.append(f"{self.name} is not replaced, because it runs or has data")
        return warnings

    def converge(self) -> None:
        make_folder(self.folder, "tenon")
        if self.key.exists():
            own(self.key, "tenon", 0o600)
        elif key := self.plan.files.get(self.source + "master.key"):
            write(self.key, key, "tenon")
        write(self.folder / "node.json", self.plan.file(self.source + "node.json"), "tenon")
        inputs = UNITS / "tenon@.service", self.folder / "node.json"
        self.unit.configure(self.plan.drop_in(self.unit), inputs)
        if self.name in self.plan.wishes["joining"] or (self.is_founding and not self.has_data()):
            self.prepare_first_start()
        elif self.is_vacant():
            return
        # After a reboot, a founder would start without the permission to found the cluster.
        if self.plan.cluster:
            self.unit.enable()
        self.plan.extend_trust(self.certs / "ca.pem")
        # A hung node would forbid all other restarts, although its own restart may cure it.
        is_due = self.plan.wishes["restart"] or self.unit.is_stale()
        if is_due and self.is_out_of_service():
            self.unit.kill()
            self.unit.restart(NODE_TRIAL)
        elif not self.unit.process():
            self.unit.restart(NODE_TRIAL)

    def prepare_first_start(self) -> None:
        names = ["ca.pem", "node.key", "node.pem"] + ([] if self.is_founding else ["join"])
        files = {name: self.plan.file(f"{self.source}certs/{name}") for name in names}
        if any(read(self.certs / name) != text for name, text in files.items()):
            if self.has_data() or self.has("outdated"):
                raise Refusal(
                    f"{self.name} joins as a new member, but {self.data} has the files of a former "
                    "one: move them away, and repeat the command"
                )
            self.unit.disable()
            make_folder(self.certs, "tenon")
            for former in "join", "invited", "node.key.next":
                remove(self.certs / former)
            for name, text in files.items():
                write(self.certs / name, text, "tenon")
        make_folder(self.data, "tenon")

    def report(self) -> dict[str, object]:
        is_vacant = self.is_vacant()
        is_asked = self.plan.wishes["restart"] and self.unit.name not in changes
        return {
            "name": self.name,
            "host": self.plan.host,
            "vacant": is_vacant,
            "replace": is_vacant and self.is_named,
            "ailing": self.is_ailing(),
            "stale": not is_vacant and (is_asked or self.unit.is_stale()),
        }


def check_ownership(plan: Plan) -> None:
    """Refuses a host on which the role would disturb another cluster."""
    known, authorities = read(CLUSTER_ID), list(SETTINGS.glob("*/certs/ca.pem"))
    for file in authorities:
        # A removed node of this cluster can have missed a rotation of the CA.
        if not plan.trusts(file) and not (known and known == plan.cluster):
            raise Refusal(
                f"{file} is the CA of another cluster: use the folder that has deployed this "
                f"host. If that folder is lost, run adopt.yml. If that cluster is gone, move "
                f"{SETTINGS} and its data away"
            )
    # A folder without an ID, as after `tenon recover`, proves itself by its CA.
    if known not in ("", plan.cluster) and (plan.cluster or not authorities):
        raise Refusal(
            f"this host belongs to cluster {known.strip()}: use the folder that has deployed it. "
            f"If that cluster is gone or was recovered, delete {CLUSTER_ID}"
        )
    wanted = [name for name in ("backup", "standby", "gateway") if plan.wishes[name]]
    for unit in map(Unit, ["tenon", *(f"tenon-{name}" for name in wanted)]):
        if not unit.drop_in.exists() and unit.process():
            raise Refusal(f"{unit.name} runs, and was set up by hand: stop it, or use another host")


def check_package(plan: Plan) -> dict[str, object]:
    query = "dpkg-query", "--show", "--showformat=${db:Status-Status} ${Version}", "tenon"
    state, _, present = run(*query, check=False).stdout.partition(" ")
    wanted, rollback = plan.wishes["version"], []
    if not wanted and state != "installed":
        raise Refusal("Tenon is not installed: give -e tenon_package=FILE")
    comparison = "dpkg", "--compare-versions", wanted, "lt-nl", present or "0~"
    if run(*comparison, check=False).returncode == 0:
        rollback.append(f"go back from {present} to {wanted}")
        for node in plan.nodes:
            is_first = not node.unit.process() or node.is_out_of_service()
            order = "first, because it does not serve" if is_first else "while the others serve"
            rollback.append(f"restart {node.name} {order}")
    needs_package = bool(wanted) and (state, present) != ("installed", wanted)
    return {"needs_package": needs_package, "rollback": rollback}


def check(plan: Plan) -> dict[str, object]:
    check_ownership(plan)
    warnings = [warning for node in plan.nodes for warning in node.check()]
    # A buffer of zeros only reads the state of the clock.
    if plan.nodes and ctypes.CDLL(None).adjtimex(ctypes.create_string_buffer(512)) == TIME_ERROR:
        warnings.append("the clock is not synchronised: install chrony")
    if plan.wishes["standby"].startswith("s3://") and "standby/s3-credentials" not in plan.files:
        warnings.append("the follower gets no profile: put one that only reads into s3-reader-credentials")
    nodes = [node.report() for node in plan.nodes]
    return {"warnings": warnings, "nodes": nodes, **check_package(plan)}


def converge_nodes(plan: Plan) -> dict[str, object]:
    SETTINGS.mkdir(exist_ok=True)
    if plan.cluster:
        remove(FOUNDING)
        write(CLUSTER_ID, plan.cluster)
    elif any(node.is_founding for node in plan.nodes):
        write(FOUNDING, "TENON_FOUNDING_WAIT=3s\n")
    if plan.nodes:
        header = "# The role `tenon` has copied this file from tenon.service.\n"
        write(UNITS / "tenon@.service", header + (PACKAGED_UNITS / "tenon.service").read_text())
    for node in plan.nodes:
        node.converge()
    return {"founding": not plan.cluster, "nodes": [node.report() for node in plan.nodes]}


def configure_client(plan: Plan, name: str) -> Unit:
    """Writes the files of the package's service `tenon-NAME`."""
    unit, folder = Unit(f"tenon-{name}"), Path(f"/etc/tenon-{name}")
    if not (PACKAGED_UNITS / unit.name).exists():
        raise Refusal(f"the installed package has no {unit.name}: give a newer tenon_package")
    user = [folder.name, *re.findall(r"(?m)^User=(.*)", plan.drop_in(unit))][-1]
    files = {folder / file: plan.file(f"ca/{name}/{file}") for file in CLIENT_FILES}
    for extra in "s3-credentials", "standby.key":
        if f"{name}/{extra}" in plan.files:
            files[folder / extra] = plan.files[f"{name}/{extra}"]
    make_folder(folder, user)
    for path, text in files.items():
        write(path, text, user)
    unit.configure(plan.drop_in(unit), [PACKAGED_UNITS / unit.name, *files])
    return unit


def configure_backup(plan: Plan) -> Unit:
    target = Path(plan.wishes["backup"])
    # A folder with files or with an owner is the operator's, and may be on a file server.
    if target.is_absolute() and (
        not target.exists() or (target.stat().st_uid == 0 and is_unused(target))
    ):
        make_folder(target, "tenon-backup")
    return configure_client(plan, "backup")


def check_partner(plan: Plan) -> dict[str, object]:
    """Also checks for the primary, whose follower would fail only when it is needed."""
    label = Path(plan.wishes["standby"], "backup.json")
    end = time.monotonic() + min(FOLDER_WAIT, plan.wishes["wait"])
    probe = "runuser", "--user=tenon-backup", "--", "test", "-r", str(label)
    while label.is_absolute() and run(*probe, check=False).returncode != 0:
        if time.monotonic() > end:
            raise Refusal(
                f"the follower cannot read {label}: mount the partner's folder here, and give the "
                "user tenon-backup the same number on both hosts. Or use S3"
            )
        time.sleep(1)
    return {}


def is_unused(folder: Path) -> bool:
    return set(os.listdir(folder)) <= {"lost+found"}


def configure_prometheus(plan: Plan) -> Unit:
    """Sets up a server with a user, a folder and a port of its own, beside any other one."""
    unit, folder = Unit("tenon-prometheus"), Path("/etc/tenon-prometheus")
    if not Path("/usr/bin/prometheus").exists():
        # Debian's own service would start at once, and listen on all addresses.
        run("systemctl", "mask", "prometheus.service")
        install("prometheus")
    try:
        pwd.getpwnam(folder.name)
    except KeyError:
        options = "--system", "--group", "--home=/nonexistent", "--no-create-home"
        run("adduser", *options, folder.name)
    make_folder(folder, folder.name)
    make_folder(folder / "certs", folder.name)
    names = {f"certs/{name}": f"prometheus/certs/{name}" for name in CLIENT_FILES}
    names["prometheus.yml"] = f"hosts/{plan.host}/prometheus.yml"
    for name, source in names.items():
        write(folder / name, plan.file(source), folder.name)
    write(UNITS / unit.name, plan.wishes["prometheus_unit"])
    alerts = sorted(Path("/usr/share/tenon").glob("*alerts.yml"))
    inputs = [UNITS / unit.name, *alerts, *(folder / name for name in names)]
    unit.configure(f"[Service]\nEnvironment=LISTEN={plan.wishes['prometheus']}\n", inputs)
    return unit


def await_gateway(unit: Unit) -> None:
    (listener,) = re.findall(r"--monitor=(\S+)", read(unit.drop_in))
    address = re.sub(r"^0\.0\.0\.0:", "127.0.0.1:", listener)
    end = time.monotonic() + GATEWAY_WAIT
    while time.monotonic() < end:
        client = http.client.HTTPConnection(address, timeout=5)
        with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(client):
            client.request("GET", "/readyz")
            if client.getresponse().status == 200:
                return
        time.sleep(0.5)
    raise unit.failure(f"is not ready after {GATEWAY_WAIT} s")


def retire(kept: Iterable[Unit]) -> None:
    """Disables the role's other services. The data and the keys of nodes stay."""
    drop_ins = set(UNITS.glob(f"tenon*.service.d/{DROP_IN}")) - {unit.drop_in for unit in kept}
    for drop_in in drop_ins:
        name = drop_in.parent.name.removesuffix(".service.d")
        Unit(name).disable()
        if "@" not in name:
            for key in "client.key", "certs/client.key", "standby.key":
                remove(Path("/etc", name, key))
        remove(drop_in)
    if drop_ins:
        run("systemctl", "daemon-reload")


def converge_services(plan: Plan) -> dict[str, object]:
    units = [configure_prometheus(plan)] if plan.wishes["prometheus"] else []
    units += [configure_backup(plan)] if plan.wishes["backup"] else []
    units += [configure_client(plan, "standby")] if plan.wishes["standby"] else []
    gateways = [configure_client(plan, "gateway")] if plan.wishes["gateway"] else []
    retire([*units, *gateways, *(node.unit for node in plan.nodes)])
    for unit in [*units, *gateways]:
        unit.enable()
    # The role restarts the running gateways, one after the other.
    for unit in gateways:
        if not unit.process():
            unit.restart(NODE_TRIAL)
        if not unit.is_stale():
            await_gateway(unit)
    for unit in units:
        if not unit.process() or unit.is_stale():
            unit.restart(SERVICE_TRIAL)
    return {"host": plan.host, "stale_gateway": any(unit.is_stale() for unit in gateways)}


def perform(step: str, argument: str = "") -> dict[str, object]:
    if step == "install":
        install(argument)
        remove(Path(argument))
    elif step == "restart":
        Unit(argument).restart(NODE_TRIAL)
        if argument == "tenon-gateway":
            await_gateway(Unit(argument))
    elif step == "retire":
        if read(CLUSTER_ID).strip() != argument:
            raise Refusal(f"this host does not belong to cluster {argument}")
        retire([])
    else:
        steps = {
            "check": check, "nodes": converge_nodes, "services": converge_services,
            "partner": check_partner,
        }
        return steps[step](Plan(sys.stdin.read()))
    return {}


def main(perform: Callable[..., dict[str, object]]) -> None:
    os.umask(0o022)
    # The step of a killed playbook can still be running.
    with open(os.open("/run/tenon-host.lock", os.O_CREAT | os.O_WRONLY, 0o600), "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        try:
            answer = perform(*sys.argv[1:])
        except (Refusal, OSError) as error:
            sys.exit(str(error))
    print(json.dumps({**answer, "changed": bool(changes)}))


if __name__ == "__main__":
    main(perform)
