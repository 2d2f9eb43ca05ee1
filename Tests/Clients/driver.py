"""Runs the commands of conductor.py with the Python library. scenarios.txt describes them.

usage: driver.py Python | asyncio
"""

import asyncio
import base64
import collections
import concurrent.futures
import json
import os
import queue
import random
import signal
import sys
import threading
import time
import uuid

import bills
import bridge
import hosts
import tenon

client = None
USES_ASYNCIO = sys.argv[1] == "asyncio"


class Thrown(Exception):
    """The error of an application."""


def serve(first, run):
    """Sends `first`, and answers commands. Returns the command that ends the scope."""
    print(json.dumps(first), flush=True)
    while line := sys.stdin.readline():
        command = json.loads(line)
        if command["op"] in ("connect", "commit", "throw", "end"):
            return command
        try:
            answer = run(command)
        except Thrown:
            answer = "thrown"
        except KeyboardInterrupt:
            answer = "interrupted"
        except tenon.TenonError as error:
            kind, current = type(error).__name__, getattr(error, "current", None)
            answer = {
                "error": kind[0].lower() + kind[1:], "outcome": error.outcome, "message": str(error),
                "failedKey": shown(error.failed_key), "current": shown(current),
            }
        print(json.dumps(answer), flush=True)
    return None


def data(part):
    """Returns text, or a part of a key in the notation of Tests/Vectors/tuples.json."""
    match part:
        case list():
            return tuple(map(data, part))
        case {"bytes": text}:
            return base64.b64decode(text)
        case {"double": text}:
            return float(text)
        case {"uuid": text}:
            return uuid.UUID(text)
        case {"stamp": text}:
            return tenon.Stamp(*map(int, text.split()))
    return part


def shown(value):
    match value:
        case tenon.Item():
            return shown(value.value)
        case tenon.Put():
            return ["put", shown(value.key), shown(value.value)]
        case tenon.Delete():
            return ["delete", shown(value.key)]
        case tenon.DeleteRange():
            return ["deleteRange", shown(value.keys.start), shown(value.keys.end)]
        case bytes():
            try:
                return value.decode()
            except UnicodeDecodeError:
                return value.hex()
    return None if value is None else [shown(each) for each in value]


def options(command):
    """Returns the keyword arguments that a command gives."""
    names = {"min": "minimum", "max": "maximum", "limit": "limit", "reverse": "reverse", "after": "after", "keep": "keep_expiry"}
    names["withProgress"] = "with_progress"
    times = {"expiresInMs": "expires_in", "leaseMs": "lease", "waitMs": "wait"}
    conditions = {"ifAbsent": ("absent", bool), "ifVersion": ("version", int), "ifValue": ("value", data)}
    when = {name: kind(command[field]) for field, (name, kind) in conditions.items() if field in command}
    return (
        {name: command[field] for field, name in names.items() if field in command}
        | {name: command[field] / 1000 for field, name in times.items() if field in command}
        | ({"when": tenon.Condition(**when)} if when else {})
    )


def access(scope, command):
    """Runs a read or a write on a keyspace, a snapshot or a transaction."""
    key = data(command.get("key"))
    match op := command["op"]:
        case "get":
            return shown(scope.get(key))
        case "getMany":
            return shown(scope.get_many(data(command["keys"])))
        case "scan":
            return shown(scope.scan(keys_of(command), **options(command)))
        case "put" | "append":
            version = getattr(scope, op)(key, data(command["value"]), **options(command))
            return version and str(version)
        case "add" | "adjust":
            return getattr(scope, op)(key, command["amount"], **options(command))
        case "delete":
            return scope.delete(key, **options(command))
        case "record":
            return json.loads(tenon.to_json(scope.get_from(bills.BILLS, command["id"])))
        case "find":
            return [bill.id for bill in bills.find(scope, command)]
        case "insert" | "store":
            return bills.store(scope, command)
        case "remove":
            return scope.delete_from(bills.BILLS, command["id"])
        case "enqueue":
            return bills.enqueue(scope, command)
    raise ValueError(command)


def keys_of(command):
    return tenon.Range.prefix(data(command["prefix"]))


def work(tx, lock=None, job=None):
    if lock:
        tx.require(lock)
    end = serve("run", lambda command: tx.finish(job) if command["op"] == "finish" else access(tx, command))
    if end and end.get("interrupt"):
        raise KeyboardInterrupt
    if end is None or end["op"] != "commit":
        raise Thrown
    return end.get("result", "done")


def run(keys, command, lock=None, watch=None, job=None):
    key = data(command.get("key"))
    if "timeoutMs" in command:
        keys = keys.with_timeout(command["timeoutMs"] / 1000)
    if "closeClientAfterMs" in command:
        threading.Timer(command["closeClientAfterMs"] / 1000, client.close).start()
    match command["op"]:
        case "threads":
            return workers()
        case "version":
            return (item := keys.get(key)) and str(item.version)
        case "page":
            page = keys.page(keys_of(command), **options(command))
            return {"values": shown(page.items), "next": page.next}
        case "deleteRange":
            return keys.delete_range(keys_of(command))
        case "deleteAll":
            return keys.delete_range(tenon.Range(), open_ended=True)
        case "pack":
            return tenon.pack(key).hex()
        case "unpack":
            # Unlike ==, the text tells 0 from False, 0.0 and -0.0.
            return repr(tenon.unpack(base64.b64decode(command["base64"]))) == repr(key)
        case "transaction":
            return keys.transaction(lambda tx: work(tx, lock if command.get("guarded") else None, job))
        case "once":
            return keys.once(key, bills.request(command), work, keeps_decline="keepsDecline" in command)
        case "buildIndexes":
            return keys.build_indexes(bills.BILLS)
        case "dropIndex":
            return keys.drop_index(bills.BILLS, command["index"])
        case "consume":
            consume(keys, command)
        case "failedJobs" | "retry":
            return failed_jobs(keys, command)
        case "slowScan":
            return scan_slowly(keys, command)
        case "snapshot":
            snapshot = keys.snapshot(keys_of(command), hold="hold" in command)
            serve("open", lambda inner: access(snapshot, inner))
        case "watch":
            with keys.watch(keys_of(command), in_order=True, **options(command)) as opened:
                serve("open", lambda inner: run(keys, inner, watch=opened))
        case "next":
            if "closeAfterMs" in command:
                threading.Timer(command["closeAfterMs"] / 1000, watch.close).start()
            if "signalAfterMs" in command:
                signal.signal(signal.SIGALRM, lambda *_: watch.close())
                signal.setitimer(signal.ITIMER_REAL, command["signalAfterMs"] / 1000)
            event = next(watch, None)
            return event and {"changes": shown(event.changes), "position": event.position}
        case "lock":
            with keys.lock(key, **options(command)) as held:
                serve(str(held.token), lambda inner: run(keys, inner, lock=held))
        case "idle":
            time.monotonic = lambda before=time.monotonic: before() + command["ms"] / 1000
        case "jump":
            time.time = lambda before=time.time: before() + command["ms"] / 1000
        case "isHeld":
            return lock.is_held
        case "guarded":
            try:
                keys.transaction(lambda tx: (tx.require(lock), tx.put(key, command["value"])))
            except tenon.LockLost:
                return False
            return True
        case "transfers":
            with concurrent.futures.ThreadPoolExecutor(command["workers"]) as pool:
                return sum(pool.map(lambda worker: transfers(keys, command, worker), range(command["workers"])))
        case _:
            return access(keys, command)
    return "closed"


def scan_slowly(keys, command):
    """Scans a snapshot, and waits for `end` after the first item. Returns the count of each value."""
    snapshot = keys.snapshot(wanted := keys_of(command))
    counts = collections.Counter()
    for item in bridge.scan_lazily(snapshot, wanted) if USES_ASYNCIO else snapshot.scan(wanted):
        if not counts:
            serve("open", lambda inner: run(keys, inner))
        counts[item.text] += 1
    return counts


def consume(keys, command):
    """Runs a consumer with one worker until `end`. Its handler waits for the conductor's verdict."""
    jobs, verdicts = queue.SimpleQueue(), queue.SimpleQueue()
    stop = asyncio.Event() if USES_ASYNCIO else threading.Event()

    def handler(job):
        jobs.put(job)
        if verdicts.get() != "commit":
            raise Thrown

    def handle(job):
        first = {"message": job.message, "id": job.id, "attempt": job.attempt}
        end = serve(first, lambda inner: run(keys, inner, job=job))
        if end is None or end["op"] == "end":
            return "closed"
        verdicts.put(end["op"])
        return "done" if end["op"] == "commit" else "thrown"

    lease = command.get("leaseMs", 600_000) / 1000
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        consumer = pool.submit(keys.consume, bills.OUTBOX, handler, lease=lease, stop=stop, grace=0.05)
        serve("open", lambda inner: handle(jobs.get()) if inner["op"] == "job" else run(keys, inner))
        if USES_ASYNCIO:
            bridge.wait(stop.set)
        else:
            stop.set()
    verdicts.put("end")
    consumer.result()


def failed_jobs(keys, command):
    """Returns the messages of the failed jobs. The command `retry` also gives them new attempts."""
    jobs = keys.failed_jobs(bills.OUTBOX)
    if command["op"] == "retry":
        for job in jobs:
            keys.retry(bills.OUTBOX, job)
    return [json.loads(job.json) for job in jobs]


def workers():
    """Returns the names of the library's threads or tasks. A task and its thread count once."""
    threads = collections.Counter(thread.name for thread in threading.enumerate())
    tasks = collections.Counter(bridge.tasks() if USES_ASYNCIO else [])
    return [name for name in (threads | tasks).elements() if name.startswith("tenon-")]


def transfers(keys, command, worker):
    """Returns the number of transfers that have moved money."""

    def move(tx):
        if "counter" in command:
            tx.adjust(command["counter"], 1)
        if worker >= command["readers"]:
            tx.adjust(source, -amount, minimum=command["min"])
            tx.adjust(target, amount)
            return
        before = [int(item.value) if item else 0 for item in tx.get_many([source, target])]
        if before[0] - amount < command["min"]:
            raise Thrown
        tx.put(source, str(before[0] - amount))
        tx.put(target, str(before[1] + amount))

    moved = 0
    for _ in range(command["each"]):
        source, target = (f"bank/{number}" for number in random.sample(range(command["accounts"]), 2))
        amount = random.randint(1, 50)
        try:
            keys.transaction(move)
        except (Thrown, tenon.ConditionFailed):
            continue
        moved += 1
    return moved


def session(connect):
    global client
    settings = {name: connect.get(name) for name in ("token", "ca", "certificate")}
    new_client = bridge.connect if USES_ASYNCIO else tenon.Client
    with new_client(connect["endpoints"], timeout=connect["timeoutMs"] / 1000, **settings) as client:
        name = connect.get("keyspace", "default")
        return serve("open", lambda command: run(client.keyspace(name), command))


if __name__ == "__main__":
    if "HOSTS_FILE" in os.environ:
        hosts.install()
    if USES_ASYNCIO:
        bridge.start()
    following = json.loads(sys.stdin.readline())
    while following:
        following = session(following)
