"""The drill `migrate`: a live etcd moves in and back, with interruptions, and loses no write."""

import contextlib
import json
import math
import os
import random
import select
import signal
import socket
import threading

from servers import (
    GATEWAY,
    ClusterTest,
    Etcd,
    Gateway,
    Process,
    encoded,
    eventually,
    run,
)

KEYS = int(os.environ.get("KEYS", "3000"))
# By default, a login must end within 2 s, although it waits for etcd's disk.
ETCDCTL = "etcdctl", "--dial-timeout", "60s", "--command-timeout", "60s"


class BreakingRelay:
    """Passes connections on to etcd. The first one with `limit` bytes of answers ends after `action`."""

    def __init__(self, test, limit, action):
        self.target = "127.0.0.1", test.etcd.port
        self.listener = test.enterContext(socket.create_server(("127.0.0.1", 0)))
        test.addCleanup(self.listener.shutdown, socket.SHUT_RDWR)
        self.url = f"http://127.0.0.1:{self.listener.getsockname()[1]}"
        self.limit = limit
        threading.Thread(target=self.accept, args=(action,), daemon=True).start()

    def accept(self, action):
        with contextlib.suppress(OSError):
            while True:
                ends = self.listener.accept()[0], socket.create_connection(self.target)
                threading.Thread(target=self.relay, args=(*ends, action), daemon=True).start()

    def relay(self, client, etcd, action):
        limit = self.limit
        with client, etcd, contextlib.suppress(OSError):
            while limit > 0:
                source = select.select([client, etcd], [], [])[0][0]
                if not (data := source.recv(4096)):
                    return
                (client if source is etcd else etcd).sendall(data)
                limit -= len(data) if source is etcd else 0
            self.limit = math.inf
            action()


class MigrationTest(ClusterTest):
    def words(self, step, *flags):
        return GATEWAY, "migrate", step, "--etcd", self.etcd.url, *flags

    def migrate(self, *words, status=0):
        return run(*self.words(*words), status=status, env=self.environment)

    def refused(self, reason, *words):
        self.assertIn(reason, self.migrate(*words, status=1).stderr)

    def status(self):
        return json.loads(run(GATEWAY, "migrate", "status", "--json", env=self.environment).stdout)


class Drill(MigrationTest):
    def write(self, server, count):
        """Changes keys in one revision, and notes them once they are acknowledged."""
        keys = [b"k\0%d" % number for number in self.random.sample(range(KEYS), count)]
        puts = [
            {"key": key, "value": self.random.randbytes(200), "lease": self.random.choice(self.leases)}
            for key in keys[1:]]
        server.call("kv/txn", success=[
            {"request_delete_range": {"key": keys[0]}}, *({"request_put": put} for put in puts)])
        self.acknowledged.pop(encoded(keys[0]), None)
        self.acknowledged |= {encoded(put["key"]): (encoded(put["value"]), put["lease"]) for put in puts}

    @contextlib.contextmanager
    def writing(self, server):
        stop = threading.Event()

        def loop():
            while not stop.wait(0.02):
                self.write(server, 3)
        writer = threading.Thread(target=loop)
        writer.start()
        try:
            yield
            self.assertTrue(writer.is_alive())
        finally:
            stop.set()
            writer.join()

    def interrupt(self, step, progress):
        process = Process(self, *self.words(step), env=self.environment)
        eventually(f"{step} shows progress", lambda: progress in process.output() or process.process.poll())
        self.assertIn(progress, process.output())
        process.kill()
        print(f"killed {step} in the phase {self.status()['phase']}")

    def assert_complete(self, server):
        found = {row["key"]: (row["value"], int(row.get("lease", 0))) for row in server.rows()}
        self.assertFalse(found.items() ^ self.acknowledged.items(), "writes are lost")
        for lease in 7, 8, 9:
            granted = server.call("lease/timetolive", ID=lease).get("grantedTTL")
            self.assertEqual(granted, str(3600 + lease) if lease in self.leases else None)

    def move_in(self):
        for lease in 7, 8:
            self.etcd.call("lease/grant", ID=lease, TTL=3600 + lease)
        for _ in range(KEYS // 100):
            self.write(self.etcd, 128)
        with self.writing(self.etcd):
            self.interrupt("copy", "copied")
            self.migrate("copy")
            follower = Process(self, *self.words("copy", "--follow"), env=self.environment)
            eventually("the copy is complete", lambda: "follows" in follower.output())
            revision = self.etcd.revision() + 50
            eventually("the copy follows", lambda: self.status()["revision"] > revision)
            self.assertEqual(json.loads(self.migrate("compare", "--json").stdout)["differences"], 0)
            self.refused("still gets writes", "cut-over")
            self.assertEqual(follower.process.wait(120), 0, follower.output())
        self.write(self.etcd, 3)
        self.interrupt("cut-over", "waiting")
        self.migrate("cut-over", "--quiet", "1s", "--accept-long-leases")
        with self.assertRaisesRegex(OSError, "space exceeded"):
            self.write(self.etcd, 3)

    def move_back(self, gateway):
        gateway.call("lease/revoke", ID=7)
        gateway.call("lease/grant", ID=9, TTL=3609)
        self.acknowledged = {key: row for key, row in self.acknowledged.items() if row[1] != 7}
        self.leases = [0, 8, 9]
        for _ in range(KEYS // 10):
            self.write(gateway, 5)
        revision = gateway.revision()
        gateway.call("kv/compaction", revision=revision)
        self.refused("gateways serve", "copy", "--restart")
        # The control: without the roll-back, the check must miss these writes.
        with self.assertRaisesRegex(AssertionError, "writes are lost"):
            self.assert_complete(self.etcd)
        self.interrupt("roll-back", "raising")
        with self.assertRaises(OSError):
            self.write(gateway, 3)
        self.migrate("roll-back")
        self.assertGreaterEqual(self.etcd.revision(), revision)
        self.write(self.etcd, 3)

    def test_no_write_is_lost_in_either_direction(self):
        self.etcd = Etcd(self).ready()
        self.random, self.acknowledged, self.leases = random.Random(1), {}, [0, 0, 7, 8]
        self.move_in()
        gateway = Gateway(self).ready()
        self.assertTrue(gateway.rows() == self.etcd.rows(), "revisions or counts of changes differ")
        self.assertEqual(gateway.revision(), self.etcd.revision())
        self.assert_complete(gateway)
        self.move_back(gateway)
        self.assert_complete(self.etcd)
        print(f"{len(self.acknowledged)} keys are complete in both directions")


class FirstCopy(MigrationTest):
    def setUp(self):
        super().setUp()
        self.etcd = Etcd(self).ready()
        self.etcd.call("kv/txn", success=[
            {"request_put": {"key": b"k%d" % number, "value": bytes(10_000)}} for number in range(50)])

    def follow(self, action):
        """Starts a follower whose connection breaks in the second page of keys, after `action`."""
        relay = BreakingRelay(self, 250_000, action)
        return Process(self, GATEWAY, "migrate", "copy", "--follow", "--restart", "--etcd", relay.url,
                       env=self.environment)

    def test_a_follower_continues_after_a_broken_connection(self):
        follower = self.follow(lambda: None)
        eventually("the copy is complete", lambda: "follows" in follower.output() or follower.process.poll())
        self.assertRegex(follower.output(), "(?s)copied 16 keys.*retrying.*follows")
        self.assertIn("all 50 keys", self.migrate("compare").stdout)
        self.assertEqual(follower.process.wait(120), 0, follower.output())

    def test_a_follower_ends_without_an_error_if_another_step_takes_over(self):
        follower = self.follow(lambda: self.migrate("copy"))
        self.assertEqual(follower.process.wait(120), 0, follower.output())
        self.assertIn("taken over", follower.output())

    def test_a_lasting_refusal_and_an_absent_etcd_end_a_follower(self):
        # This user can read etcd's revision, but not its keys.
        self.etcd.call("auth/role/add", name="narrow")
        self.etcd.call("auth/role/grant", name="narrow", perm={"key": b"\0"})
        for command in "user add root:word", "user add guest:word", "user grant-role guest narrow", "auth enable":
            run(*ETCDCTL, "--endpoints", self.etcd.url, *command.split())
        self.environment["TENON_ETCD_PASSWORD"] = "word"
        self.assertIn("permission denied", self.migrate("copy", "--follow", "--etcd-user", "guest", status=2).stderr)
        self.assertEqual(self.status()["phase"], "copying")
        self.etcd.kill()
        self.assertIn("does not answer", self.migrate("copy", "--follow", status=2).stderr)


class Guards(MigrationTest):
    def test_a_changed_byte_a_compaction_and_a_late_put_are_refused(self):
        self.etcd = Etcd(self).ready()
        self.refused("migrate copy", "cut-over")
        self.etcd.call("kv/put", key=b"account", value=b"balance 100")
        self.migrate("copy")
        self.etcd.process.terminate()
        self.etcd.process.wait()
        file, = self.folder.glob("etcd-*/member/snap/db")
        file.write_bytes(file.read_bytes().replace(b"balance 100", b"balance 900"))
        self.etcd.start()
        self.etcd.ready()
        self.assertIn("account", self.migrate("compare", status=1).stdout)
        self.refused("1 of 1 keys differ", "cut-over", "--quiet", "1s")
        for _ in range(3):
            self.etcd.call("kv/put", key=b"large", value=bytes(1_400_000))
        self.etcd.call("kv/compaction", revision=self.etcd.revision())
        self.assertIn("--restart", self.migrate("copy", status=2).stderr)
        self.migrate("copy", "--restart")
        for _ in range(3):
            self.etcd.call("kv/put", key=b"large", value=bytes(1_000_000))
        self.migrate("cut-over", "--quiet", "1s", "--no-fence")
        self.etcd.call("kv/put", key=b"late")
        self.refused("late", "roll-back")
        self.assertEqual(self.status()["phase"], "serving")
        self.migrate("roll-back", "--overwrite")
        self.assertEqual(len(self.etcd.rows()), 2)
        self.etcd = Etcd(self).ready()
        self.refused("another etcd", "copy", "--restart")

    def test_a_long_lease_and_a_late_deletion_are_refused(self) -> None:
        self.etcd = Etcd(self).ready()
        self.etcd.call("kv/put", key=b"permit")
        for lease, key in (7, b"leader"), (8, b"/registry/events/started"):
            self.etcd.call("lease/grant", ID=lease, TTL=3600 * lease)
            self.etcd.call("kv/put", key=key, lease=lease)
        self.migrate("copy")
        self.refused("the long lease 7", "cut-over", "--quiet", "1s")
        self.etcd.call("lease/revoke", ID=7)
        self.migrate("cut-over", "--quiet", "1s")
        self.etcd.call("lease/revoke", ID=8)
        self.etcd.call("kv/deleterange", key=b"permit")
        self.refused('a deletion of "permit"', "roll-back")
        self.assertEqual(self.status()["phase"], "serving")
        self.migrate("roll-back", "--overwrite")
        self.assertEqual(len(self.etcd.rows()), 2)

    def test_renewed_leases_and_raised_limits_are_refused(self):
        limits = "--max-request-bytes", 3 << 20, "--max-txn-ops", 200
        self.etcd = Etcd(self, *limits).ready()
        self.etcd.call("kv/put", key=b"large", value=bytes(1_800_000))
        self.migrate("copy")
        self.assertRegex(self.migrate("compare").stderr, "large.*--max-request-bytes.*--max-txn-ops")
        self.refused("--max-txn-ops", "cut-over", "--quiet", "1s", *limits[:2])
        # A renewal that is late by a quarter of the lifetime makes the lease look idle.
        self.etcd.call("lease/grant", ID=7, TTL=20)
        self.etcd.call("kv/put", key=b"leader", lease=7)
        holder = Process(self, *ETCDCTL, "--endpoints", self.etcd.url, "lease", "keep-alive", 7)
        eventually("the holder renews", holder.output)
        self.refused("still renews the lease 7", "cut-over", "--quiet", "1s", *limits)
        holder.kill()
        self.migrate("cut-over", "--quiet", "1s", *limits)
        self.assertEqual(len(Gateway(self).ready().rows()), 2)

    def test_a_follower_outlasts_etcd_and_its_token_and_ends_with_the_next_step(self):
        self.etcd = Etcd(self).ready()
        self.environment["TENON_ETCD_PASSWORD"] = "word"

        def control(command):
            run(*ETCDCTL, "--endpoints", self.etcd.url, "--user", "root:word", *command.split())
        control("user add root:word")
        control("auth enable")
        follower = Process(self, *self.words("copy", "--follow", "--etcd-user", "root"), env=self.environment)
        eventually("the copy follows", lambda: "follows" in follower.output())
        # This ends all tokens. In between, etcd refuses logins, and a second refusal would be final.
        follower.process.send_signal(signal.SIGSTOP)
        control("auth disable")
        control("auth enable")
        follower.process.send_signal(signal.SIGCONT)
        control("put a 1")
        eventually("the first put arrives", lambda: self.status()["revision"] == 2 or follower.process.poll())
        self.etcd.kill()
        self.etcd.start()
        self.etcd.ready()
        control("put a 2")
        eventually("the second put arrives", lambda: self.status()["revision"] == 3 or follower.process.poll())
        self.migrate("compare", "--etcd-user", "root")
        self.assertEqual(follower.process.wait(120), 0, follower.output())

    def test_tls_and_passwords_work_and_a_keyspace_with_data_stays(self):
        certificate, key = self.certificate()
        self.etcd = Etcd(
            self, "--cert-file", certificate, "--key-file", key, "--client-cert-auth",
            "--trusted-ca-file", certificate, scheme="https").ready()
        for command in "put a 1", "user add root:word", "auth enable":
            run("etcdctl", "--endpoints", self.etcd.url, "--cacert", certificate,
                "--cert", certificate, "--key", key, *command.split())
        flags = ["--etcd-ca", certificate, "--etcd-cert", certificate, "--etcd-key", key]
        self.assertIn("certificates", self.migrate("copy", *flags[2:], status=2).stderr)
        self.assertIn("permission denied", self.migrate("copy", *flags, status=2).stderr)
        self.environment["TENON_ETCD_PASSWORD"] = "word"
        flags += ["--etcd-user", "root"]
        gateway = Gateway(self).ready()
        gateway.call("kv/put", key=b"own")
        self.refused("has data", "copy", "--restart", *flags)
        self.assertEqual(len(gateway.rows()), 1)
        self.migrate("copy", "--keyspace", "other", *flags)
        self.assertIn("all 1 keys", self.migrate("compare", "--keyspace", "other", *flags).stdout)
