"""Records and checks three data directories in the current folder, for Tests/Golden/killed.

usage: killed.py record | check PROGRAM

The recorder kills n3 early, so its replicas lag and it misses a split. It kills n1 and n2 under
load, with open transactions, TTLs and an unfinished merge, as far as the release has them.
journal.json lists each write that may have happened, and the evidence for this state.

The checker migrates older data, with two crashes, and compares each key with the journal.
"""

import contextlib
import hashlib
import json
import re
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime
from pathlib import Path
from typing import Any
from urllib.request import Request, urlopen

from commands import PATIENCE, Failure, eventually, run

ADDRESSES = {f"n{number}": f"127.0.0.1:{7500 + number}" for number in (1, 2, 3)}
# The tablet from "m" is merged into the one from "c". Transactions span the first and the last.
BORDERS = "b", "c", "m", "x"
WRITERS = 12
MIGRATE = ("--migrate",)
# A value at the end of the merged tablet. It repeats nothing, so the compressed log shows it.
MARKER = "qWzJx7KvB3mYpR9dLc2HnT6gFs"
YEAR_MS = 365 * 86_400_000
# The cluster versions of releases. TTLs and transactions over tablets need 2, and merges 4.
VERSIONS = {"0.1": 1, "0.2.0-dev": 3, "0.3.0-dev": 4, "0.4.0-dev": 5}

Step = dict[str, Any]


def require(condition: object, problem: str) -> None:
    if not condition:
        raise Failure(problem)


def put(key: str, value: str, **fields: int) -> Step:
    return {"op": "put", "key": key, "value": value, **fields}


class Nodes:
    """The processes of the three nodes."""

    def __init__(self, program: str) -> None:
        self.program = program
        self.version = VERSIONS.get(run(program, "--version").stdout.split()[1], 6)
        self.running: dict[str, subprocess.Popen[bytes]] = {}

    def serve(self, name: str, *options: str) -> list[str]:
        members = ",".join(f"{member}={address}" for member, address in ADDRESSES.items())
        return [
            *(self.program, "serve", "--name", name, "--data", name, "--listen", ADDRESSES[name]),
            *("--cluster", members, "--insecure", "--allow-volatile", "--segments", "5"),
            *("--segment-bytes", str(9 << 20), "--memtable-bytes", str(1 << 20)),
            *("--retained-log-bytes", str(1 << 20), *options),
        ]

    def start(self, *names: str, options: tuple[str, ...] = ()) -> None:
        for name in names:
            with Path(f"{name}.log").open("w") as log:
                self.running[name] = subprocess.Popen(self.serve(name, *options), stderr=log)

    def kill(self, *names: str) -> None:
        for name in names:
            self.running[name].kill()
        for name in names:
            self.running.pop(name).wait()

    def command(self, *words: object, timeout: str = f"{PATIENCE}s") -> list[str]:
        options = ["--endpoints", ",".join(ADDRESSES.values()), "--timeout", timeout]
        plain = ["--insecure"] if self.version > 1 else []
        return [self.program, *map(str, words), *options, *plain]

    def tenon(self, *words: object) -> str:
        return run(*self.command(*words)).stdout

    def tablets(self) -> list[int]:
        """Returns the tablets of the keyspace, in the order of their keys."""
        listed = json.loads(self.tenon("tablet", "list", "--keyspace", "default", "--json"))
        return [tablet["id"] for tablet in listed]

    def inspect(self) -> list[dict[int, Any]]:
        """Returns the replicas of each stopped node, by tablet."""
        folders = [f"--data={name}" for name in ADDRESSES]
        reports = json.loads(run(self.program, "recover", "inspect", *folders, "--json").stdout)
        return [{each["tablet"]: each for each in report["tablets"]} for report in reports]


class Pipe:
    """A `tenon pipe` that has one request in flight."""

    def __init__(self, nodes: Nodes) -> None:
        self.process = subprocess.Popen(
            nodes.command("pipe"), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        )

    def ask(self, request: Step) -> Any:
        assert self.process.stdin and self.process.stdout
        print(json.dumps(request), file=self.process.stdin, flush=True)
        return json.loads(self.process.stdout.readline() or '{"ok": false, "outcome": "unknown"}')

    def close(self) -> None:
        self.process.kill()
        self.process.wait()


class Recorder:
    """Brings the nodes into the state of the archive, and keeps the journal."""

    def __init__(self, nodes: Nodes) -> None:
        self.nodes = nodes
        self.writes: list[Step] = []
        self.evidence: dict[str, object] = {}
        self.is_loading = threading.Event()
        self.copied_at = 0.0
        self.token = ""

    def write(self, pipe: Pipe, steps: list[Step]) -> bool:
        """Sends one transaction, and returns whether it is acknowledged."""
        sent = time.time()
        answer = pipe.ask({"op": "txn", "then": steps})
        require(answer["ok"] or answer["outcome"] == "unknown", f"a write is refused: {answer}")
        self.writes.append({"steps": steps, "acknowledged": answer["ok"], "sent": sent})
        return bool(answer["ok"])

    def fill(self, pipe: Pipe, prefix: str, count: int) -> None:
        for first in range(0, count, 100):
            steps = [put(f"{prefix}/{n:04}", f"{n:04}" * 250) for n in range(first, first + 100)]
            require(self.write(pipe, steps), "the nodes do not answer")

    def write_ttls(self, pipe: Pipe, prefix: str) -> None:
        """Writes TTLs that last, that end after the kill, and that a later write removes."""
        if self.nodes.version < 2:
            return
        steps = [
            put(f"{prefix}/lasting", "1", expiresInMs=30 * YEAR_MS),
            put(f"{prefix}/brief", "2", expiresInMs=90_000),
            put(f"{prefix}/replaced", "3", expiresInMs=90_000),
        ]
        require(self.write(pipe, steps), "the nodes do not answer")
        require(self.write(pipe, [put(f"{prefix}/replaced", "4")]), "the nodes do not answer")

    def load(self, pipe: Pipe, writer: int) -> None:
        """Writes keys of its own until a write is in doubt. Each write begins with a new key."""
        sides = ("a", "x") if self.nodes.version > 1 else ("ax"[writer % 2],)
        time.sleep(writer * 0.05)
        for count in range(1_000_000):
            steps = [put(f"{side}/{writer}/{count}", "new") for side in sides]
            if writer % 3 == 0:
                # This write waits for the locks of the one before it.
                steps += [put(f"{side}/{writer}", str(count)) for side in sides]
            steps += [{"op": "delete", "key": f"{side}/{writer}/{count - 3}"} for side in sides]
            if not self.write(pipe, steps):
                return
            if count == 4:
                self.is_loading.set()

    def prepare(self, pipe: Pipe) -> list[int]:
        """Writes the settled data, of which n3 gets only a part. Returns the tablets."""
        nodes = self.nodes
        self.fill(pipe, "m", 200)
        self.write(pipe, [put("m/marker", MARKER)])
        self.write_ttls(pipe, "m/ttl")
        self.write_ttls(pipe, "c/ttl")
        for border in BORDERS[1:]:
            nodes.tenon("tablet", "split", "default", "--at", border)
        if nodes.version > 1:
            self.token = nodes.tenon("access", "token", "create", "admin").strip()
        nodes.tenon("verify")
        nodes.kill("n3")

        # These values exceed the retained log, so n3 needs a snapshot.
        self.fill(pipe, "b", 2500)
        nodes.tenon("tablet", "split", "default", "--at", BORDERS[0])
        self.write_ttls(pipe, "m/late")
        self.write_ttls(pipe, "x/late")

        # Votes and pages of the merge cross a slow link, so that each step lasts.
        tablets = nodes.tablets()
        for tablet, leader in zip(tablets, ("n1", "n1", "n1", "n2", "n2"), strict=True):
            nodes.tenon("tablet", "transfer", tablet, "--to", leader)
        for sender, receiver in ("n1", "n2"), ("n2", "n1"):
            nodes.tenon(
                "drill", "inject", "link", "--node", sender, "--to", receiver, "--delay=100ms"
            )
        return tablets

    def begin_merge(self, pipe: Pipe) -> None:
        """Returns when the log has a copy of the source, and the source refuses reads."""

        def copies() -> int:
            files = Path("n1").rglob("segment-*")
            return sum(file.read_bytes().count(MARKER.encode()) for file in files)

        before = copies()
        self.nodes.tenon("tablet", "merge", "default", "--at", "m", "--no-wait")
        eventually(lambda: copies() > before, 20, what="the receiver has the marker", pause=0.05)
        self.copied_at = time.time()
        probe = {"op": "get", "key": "m/0000", "stale": True, "timeoutMs": 150}
        eventually(lambda: not pipe.ask(probe)["ok"], 3, what="the source is frozen")

    def stop_with_open_transactions(self) -> int:
        """Pauses n2, so that nothing commits, if n1 then has open transactions. Counts them."""
        n2 = self.nodes.running["n2"]
        n2.send_signal(signal.SIGSTOP)
        login = {"Authorization": f"Bearer {self.token}"}
        with urlopen(Request("http://127.0.0.1:7601/metrics", headers=login)) as answer:
            counts = re.findall(rb"^tenon_transactions_open.* (\d+)$", answer.read(), re.MULTILINE)
        count = sum(map(int, counts))
        if count == 0:
            n2.send_signal(signal.SIGCONT)
        return count

    def require_evidence(self, tablets: list[int]) -> None:
        """Reads the logs of the killed nodes."""
        n1, n2, n3 = self.nodes.inspect()
        require(tablets[1] not in n3, "n3 knows the last split")
        lag = n1[tablets[0]]["commit"] - n3[tablets[0]]["lastIndex"]
        require(lag > 25, "n3 does not lag")
        self.evidence["tablets"] = tablets
        self.evidence["entriesThatN3Lacks"] = lag
        self.evidence["entriesNotKnownCommitted"] = sum(
            each["lastIndex"] - each["commit"] for each in [*n1.values(), *n2.values()]
        )
        if self.nodes.version >= 4:
            changes = [datetime.fromisoformat(node[1]["lastWriteAt"]) for node in (n1, n2)]
            require(max(changes).timestamp() < self.copied_at, "the merge has ended: record again")
            self.evidence["frozenTablet"] = tablets[3]

    def record(self) -> None:
        self.nodes.start(*ADDRESSES, options=("--enable-fault-injection",))
        pipe, *pipes = [Pipe(self.nodes) for _ in range(1 + WRITERS)]
        with ThreadPoolExecutor(WRITERS) as threads, contextlib.ExitStack() as stack:
            for each in pipe, *pipes:
                stack.callback(each.close)
            tablets = self.prepare(pipe)
            loads = [threads.submit(self.load, each, writer) for writer, each in enumerate(pipes)]
            require(self.is_loading.wait(30), "the load makes no progress")
            if self.nodes.version >= 4:
                self.begin_merge(pipe)
            if self.nodes.version > 1:
                self.evidence["openTransactions"] = eventually(
                    self.stop_with_open_transactions, 3, what="a transaction is open"
                )
            self.nodes.kill("n1", "n2")
        for load in loads:
            load.result()
        self.require_evidence(tablets)
        self.evidence["writesInDoubt"] = sum(not write["acknowledged"] for write in self.writes)
        journal = {"version": self.nodes.version, "evidence": self.evidence, "writes": self.writes}
        Path("journal.json").write_text(json.dumps(journal))
        print(self.evidence)


def expected_data(writes: list[Step], found: dict[str, Any]) -> dict[str, tuple[str, float | None]]:
    """Returns each value with the end of its TTL. A write in doubt counts whole, or not at all."""
    data: dict[str, tuple[str, float | None]] = {}
    for write in writes:
        if not write["acknowledged"] and write["steps"][0]["key"] not in found:
            continue
        for step in write["steps"]:
            data.pop(step["key"], None)
            end = write["sent"] + step["expiresInMs"] / 1000 if "expiresInMs" in step else None
            if step["op"] == "put" and (end is None or end > time.time()):
                data[step["key"]] = step["value"], end
    return data


def require_whole(nodes: Nodes, writes: list[Step]) -> bool:
    records = map(json.loads, nodes.tenon("export", "--format", "ndjson").splitlines())
    found = {record["key"]: record for record in records}
    expected = expected_data(writes, found)
    require(
        found.keys() == expected.keys(), f"keys differ: {sorted(found.keys() ^ expected.keys())}"
    )
    for key, (value, end) in expected.items():
        record = found[key]
        require(record["value"] == value, f"{key} has the value {record['value']}, not {value}")
        require(("expiresAt" in record) == (end is not None), f"{key} has lost or gained a TTL")
        if end is not None:
            error = datetime.fromisoformat(record["expiresAt"]).timestamp() - end
            require(abs(error) < 60, f"the TTL of {key} has moved by {error} s")
    return True


def file_digests() -> dict[Path, bytes]:
    files = [file for name in ADDRESSES for file in Path(name).rglob("*") if file.is_file()]
    return {file: hashlib.sha1(file.read_bytes()).digest() for file in files}


def require_refusal(nodes: Nodes) -> None:
    """Without the flag, each node names both remedies, and changes no byte."""
    before = file_digests()
    for name in ADDRESSES:
        refusal = run(*nodes.serve(name), status=2, timeout=PATIENCE).stderr
        require("tenon upgrade finish" in refusal and "--migrate" in refusal, refusal)
    require(file_digests() == before, "a refusal has changed the data directories")


def await_log(text: str, *names: str) -> None:
    logs = [Path(f"{name}.log") for name in names]
    eventually(
        lambda: any(text in log.read_text() for log in logs), what=f"a log has {text}", pause=0.002
    )


def interrupt_migration(nodes: Nodes, version: int) -> None:
    """Kills the nodes while they wait, and again when the first has saved the cluster version."""
    nodes.start("n1", "n2", options=MIGRATE)
    await_log("the migration waits for n3", "n1")
    nodes.kill("n1", "n2")
    if version == 3:
        # One release also covers a member that is given up, and returns after all.
        nodes.start("n1", "n2", options=(*MIGRATE, "--migrate-without", "n3"))
    else:
        nodes.start(*ADDRESSES, options=MIGRATE)
    await_log("to cluster version 6", *nodes.running)
    nodes.kill(*nodes.running)


def continue_work(nodes: Nodes, journal: Any) -> None:
    """Repeats the writes in doubt, which needs their locks, and completes the merge."""
    with contextlib.closing(Pipe(nodes)) as pipe:
        for write in journal["writes"]:
            if not write["acknowledged"]:
                answer = pipe.ask({"op": "txn", "then": write["steps"]})
                require(answer["ok"], f"a write in doubt cannot be repeated: {answer}")
                write["acknowledged"] = True

    # The restart can have cancelled the merge, or can complete it at any moment.
    source = journal["evidence"].get("frozenTablet")

    def is_merged() -> bool:
        if source in nodes.tablets():
            nodes.tenon("tablet", "merge", source)
        return source not in nodes.tablets()

    eventually(is_merged, what="the merge ends", despite=(Failure,), pause=0.2)


def check(nodes: Nodes) -> None:
    journal = json.loads(Path("journal.json").read_text())
    version = journal["version"]
    if version < 6:
        require_refusal(nodes)
    if version > 1:
        verdicts = {each["verdict"] for node in nodes.inspect() for each in node.values()}
        require(verdicts == {"whole"}, f"`recover inspect` has the verdicts {verdicts}")
    if version < 6:
        interrupt_migration(nodes, version)
    nodes.start(*ADDRESSES, options=MIGRATE if version < 6 else ())
    for name in ADDRESSES:
        nodes.tenon("node", "wait", name, "--wait", f"{PATIENCE}s")

    # The brief TTLs have ended while the nodes were down, and the leaders need a moment for them.
    eventually(lambda: require_whole(nodes, journal["writes"]), despite=(Failure,), pause=0.2)
    continue_work(nodes, journal)
    nodes.tenon("upgrade", "finish")
    require_whole(nodes, journal["writes"])
    nodes.tenon("verify")


@contextlib.contextmanager
def nodes_of(program: str) -> Iterator[Nodes]:
    nodes = Nodes(program)
    try:
        yield nodes
    except Failure:
        for log in sorted(Path().glob("n?.log")):
            print(*log.read_text().splitlines()[-12:], sep="\n", file=sys.stderr)
        raise
    finally:
        nodes.kill(*nodes.running)


if __name__ == "__main__":
    with nodes_of(sys.argv[2]) as cluster:
        if sys.argv[1] == "record":
            Recorder(cluster).record()
        else:
            check(cluster)
