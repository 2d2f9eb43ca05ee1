"""Clients barely notice a handover, and health checks tell the truth."""

import os
import subprocess

from commands import free_port
from servers import ClusterTest, Etcd, Gateway, Process, active, eventually, fetch, run


def health(port: int) -> str:
    try:
        return str(fetch(port, "/readyz"))
    except OSError as error:
        return str(error)


class Handover(ClusterTest):
    def compare(self, seed: int, restarts: int) -> None:
        etcd = Etcd(self)
        gateways = [Gateway(self, "--plaintext", "--keyspace", f"seed{seed}").ready() for _ in range(2)]
        words = ["judge", "handovers", str(seed), str(restarts), *(each.address for each in [etcd.ready(), *gateways])]
        judge = self.enterContext(subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        self.addCleanup(judge.kill)
        assert judge.stdout
        while (order := judge.stdout.readline()).startswith(("stop-", "kill-")):
            leader = active(gateways)
            victim = next(each for each in gateways if (each is leader) == ("active" in order))
            if "kill" in order:
                victim.kill()
            victim.process.terminate()
            print("begun", file=judge.stdin, flush=True)
            self.assertEqual(victim.process.wait(), -9 if "kill" in order else 0)
            active([each for each in gateways if each is not victim])
            victim.start()
            victim.ready()
        print(order + judge.stdout.read(), end="")
        self.assertEqual(judge.wait(), 0)
        for server in etcd, *gateways:
            server.kill()

    def test_random_calls_and_watches_agree_with_etcd_across_handovers(self) -> None:
        for seed in range(1, int(os.environ.get("SEEDS", "1")) + 1):
            self.compare(seed, 3 if seed == 1 else 9)

    def test_a_rolling_restart_fails_no_put_and_no_quiet_waiter(self) -> None:
        first, second = (Gateway(self, "--plaintext", "--history", "10s").ready() for _ in range(2))
        endpoints = f"{first.url},{second.url}"
        lock = "etcdctl", "--dial-timeout", "60s", "--endpoints", endpoints, "lock", "--ttl", "120", "door"
        holder = Process(self, *lock)
        eventually("the lock is held", holder.output)
        waiter = Process(self, *lock)
        eventually("the second client waits", lambda: "gateway_watches 1" in fetch(first.monitor, "/metrics"))
        judge = Process(self, "judge", "puts", first.address, second.address, stdin=subprocess.PIPE)
        wanted = first.revision() + 2
        eventually("the waiter's revision is compacted", lambda: "compacted" in run(
            "etcdctl", "--endpoints", first.url, "get", "a", "--rev", wanted, status=None).stderr)
        for gateway in second, first, second:
            gateway.process.terminate()
            self.assertEqual(gateway.process.wait(), 0)
            gateway.start()
            gateway.ready()
        judge.process.communicate(b"end\n")
        self.assertEqual(judge.process.returncode, 0, judge.output())
        self.assertNotIn("door/", waiter.output())
        holder.process.terminate()
        eventually("the waiter ends its wait", lambda: "door/" in waiter.output() or waiter.process.poll())
        self.assertIn("door/", waiter.output())

    def test_readiness_needs_the_active_gateway_and_a_majority(self) -> None:
        first = Gateway(self, "--plaintext", "--advertise", f"127.0.0.1:{free_port()}").ready()
        second = Gateway(self)
        eventually("the standby names the fault", lambda: "--advertise" in health(second.monitor))
        for node in "n1", "n2":
            self.cluster.control("kill", node)
        eventually("the active gateway is not ready", lambda: ": 503" in health(first.port))
        eventually("the standby is not ready", lambda: ": 503" in health(second.port))
        self.assertIn("--advertise", second.output())
