"""The drill `gateway`: gateways and leaders are killed and paused under load."""

import os
import signal
import subprocess
import time

from servers import ClusterTest, Gateway, Process, active, eventually


class Failover(ClusterTest):
    def progress(self, gateways):
        """Waits for new writes behind each gateway, or for an early verdict."""
        for gateway in gateways:
            wanted = eventually("a gateway answers", gateway.revision) + 100
            eventually("writes continue", lambda gateway=gateway, wanted=wanted: (
                self.judge.process.poll() is not None or gateway.revision() > wanted))

    def kill_gateway(self):
        victim = active(self.gateways)
        victim.kill()
        self.progress(self.gateways - {victim})
        victim.start()

    def pause_gateway(self):
        victim = active(self.gateways)
        victim.process.send_signal(signal.SIGSTOP)
        self.progress([active(self.gateways - {victim})])
        # New requests reach the paused gateway, which still believes in its cache.
        time.sleep(1.5)
        victim.process.send_signal(signal.SIGCONT)

    def kill_leader(self, fault="kill", remedy="restart"):
        leader = self.cluster.leader("etcd")
        self.cluster.control(fault, leader)
        self.progress(self.gateways)
        self.cluster.control(remedy, leader)

    def pause_leader(self):
        self.kill_leader("pause", "resume")

    def verdict(self, faults, **environment):
        self.gateways = {Gateway(self, **environment).ready() for _ in range(2)}
        addresses = [gateway.address for gateway in self.gateways]
        self.judge = Process(self, "judge", "history", *addresses, stdin=subprocess.PIPE)
        self.progress(self.gateways)
        for fault in faults:
            if self.judge.process.poll() is None:
                print(fault.__name__.replace("_", " the "), flush=True)
                fault()
                self.progress(self.gateways)
        self.judge.process.communicate()
        print(self.judge.output())
        return self.judge.process.returncode


class Drill(Failover):
    def test_histories_are_linearizable_and_watches_miss_nothing(self):
        faults = [self.kill_gateway, self.pause_gateway, self.kill_leader, self.pause_leader]
        self.assertEqual(self.verdict(faults * int(os.environ.get("ROUNDS", "3"))), 0)


class Control(Failover):
    def test_the_drill_fails_without_the_check_of_the_head(self):
        # After one pause, both gateways stay active, so a second round would find no standby.
        self.assertEqual(self.verdict([self.pause_gateway], TENON_PLANT="gatewayHeadUnchecked"), 1)
