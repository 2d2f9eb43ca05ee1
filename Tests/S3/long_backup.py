"""Makes a backup of many rounds in SeaweedFS, and restores it into a new cluster. See `run`."""

import argparse
import hashlib
import json
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import time

from cluster import TENON, HTTPCluster
from store import BUCKET, KEYS, Proxy, seaweedfs

# The page tokens of SeaweedFS are keys, so XML escapes this path in them.
LOCATION = f"s3://{BUCKET}/r&d"
ROUNDS_PER_INDEX = 64
BEGIN = time.monotonic()


def say(text):
    print(f"{time.monotonic() - BEGIN:4.0f} s  {text}", flush=True)


def use_key(key):
    pathlib.Path(os.environ["AWS_SHARED_CREDENTIALS_FILE"]).write_text(
        f"[default]\naws_access_key_id = {key}\naws_secret_access_key = {KEYS[key]}\n")


def digest(cluster, keyspace="default"):
    records = cluster.tenon("export", "--format", "tsv", "--keyspace", keyspace)
    return f"{len(records.splitlines())} records, {hashlib.sha256(records.encode()).hexdigest()}"


def last_round(cluster, *options):
    """Adds a round with all writes so far, and returns its version."""
    lines = cluster.tenon("backup", "run", "--to", LOCATION, "--once", "--json", *options)
    return json.loads(lines.splitlines()[-1])["version"]


def back_up(cluster, numbers, halfway=lambda: None):
    """Runs an agent, changes keys after each of its rounds, and then kills the agent."""
    command = [TENON, "backup", "run", "--to", LOCATION, "--every", "30ms", "--json"]
    with subprocess.Popen(command, env=cluster.environment, stdout=subprocess.PIPE) as agent:
        try:
            for number in numbers:
                assert agent.stdout.readline(), "the agent has ended"
                for key in f"key{number}", "counter":
                    assert cluster.ask("PUT", f"/v1/kv/default/{key}", str(number) * 50).status < 300
                if number % 7 == 6:
                    assert cluster.ask("DELETE", f"/v1/kv/default/key{number // 2}").status < 300
                if number == numbers[len(numbers) // 2]:
                    halfway()
        finally:
            agent.kill()


def listed_rounds(cluster, proxy):
    before = proxy.counts["manifests"]
    rounds = json.loads(cluster.tenon("backup", "list", "--from", LOCATION, "--json"))["rounds"]
    read = proxy.counts["manifests"] - before
    say(f"the list has {rounds} rounds, and has read {read} manifests")
    assert read <= ROUNDS_PER_INDEX
    return rounds


def restore(cluster, expected, *options, into=None):
    beside = ("--keyspace", "default", "--into", into) if into else ()
    cluster.tenon("restore", "--from", LOCATION, *options, *beside)
    found = digest(cluster, into or "default")
    assert found == expected, f"{found} differs from {expected}"
    say(f"{into or 'the new cluster'} has equal digests: {found}")


def check(rounds, proxy):
    def change_key():
        use_key("second")
        proxy.expired_key = "first"

    use_key("first")
    with HTTPCluster("--nodes", 1) as old:
        back_up(old, range(rounds // 10))
        early_version, early_digest = last_round(old), digest(old)
        back_up(old, range(rounds // 10, rounds), halfway=change_key)
        last_round(old)
        assert listed_rounds(old, proxy) > rounds
        say(old.tenon("backup", "verify", "--from", LOCATION))
        with HTTPCluster("--nodes", 1) as new:
            restore(new, digest(old))
            restore(new, early_digest, "--at", early_version, into="early")
            last_round(old, "--full-every", "1ms")
            last_round(old, "--full-every", "1ms", "--keep", "1ms")
            assert listed_rounds(old, proxy) == 2
            say(old.tenon("backup", "verify", "--from", LOCATION))
            restore(new, digest(old), into="pruned")
    say(dict(proxy.counts))
    assert all(proxy.counts[fault] for fault in (*proxy.faults, "expired key"))
    assert proxy.counts["connections"] < proxy.counts["requests"] / 3
    say("PASSED")


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--rounds", type=int, default=1_100)
    rounds = parser.parse_args().rounds
    if rounds < 100:
        parser.error("give at least 100 rounds, so that each fault occurs")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(2))
    for name in [name for name in os.environ if name.startswith("AWS_")]:
        del os.environ[name]
    with tempfile.TemporaryDirectory(prefix="tenon-s3-") as folder, seaweedfs(pathlib.Path(folder)) as port:
        proxy = Proxy(port)
        os.environ.update(
            AWS_ENDPOINT_URL=proxy.origin,
            AWS_SHARED_CREDENTIALS_FILE=f"{folder}/credentials", AWS_CONFIG_FILE=f"{folder}/config")
        say("SeaweedFS is ready")
        check(rounds, proxy)


if __name__ == "__main__":
    main()
