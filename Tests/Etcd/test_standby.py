"""A gateway with the endpoints of both clusters of a pair follows the primary."""

import json
import signal

from pair import Pair
from servers import ClusterTest, Gateway, Process, eventually, run


class Standby(ClusterTest):
    options = "--nodes", 1, "--standby"

    def test_revisions_rise_through_switch_overs_and_a_promotion_that_loses_writes(self) -> None:
        pair = Pair(self.cluster)
        gateway = Gateway(self, TENON_ENDPOINTS=f"{pair.standby.address},{pair.primary.address}").ready()
        etcdctl = "etcdctl", "--command-timeout", "60s", "--endpoints", gateway.url

        def put(key: str, *options: str) -> int:
            def attempt() -> str:
                return run(*etcdctl, "put", key, "1", "-w", "json", *options, status=None).stdout

            return int(json.loads(eventually("the gateway takes a put", attempt))["header"]["revision"])

        lease = run(*etcdctl, "lease", "grant", 600).stdout.split()[1]
        revisions = [put("leased", "--lease", lease)]
        watch = Process(self, *etcdctl, "watch", "leased", "--rev", revisions[0])
        eventually("the watch runs", watch.output)
        pair.switch_over()
        revisions.append(put("there"))
        eventually("the watch learns that it must list again", lambda: "compacted" in watch.output())
        # The promotion also loses the revisions that the gateway skips after the way back.
        gateway.process.send_signal(signal.SIGSTOP)
        pair.switch_over()
        pair.cut()
        gateway.process.send_signal(signal.SIGCONT)
        revisions += put("lost"), put("lost")
        # A list takes the gateway's second client, which can notice the promotion later than the first.
        listing = *etcdctl, "get", "", "--prefix", "--keys-only"
        self.assertIn("lost", run(*listing).stdout.split())
        pair.promote()

        def has_left_old_primary() -> bool:
            read = run(*etcdctl, "get", "lost", status=None)
            return read.returncode == 0 and not read.stdout

        eventually("the gateway uses the new primary", has_left_old_primary)
        revisions.append(put("after"))
        self.assertEqual(revisions, sorted(set(revisions)))
        run(*etcdctl, "lease", "revoke", lease)
        self.assertEqual(run(*listing).stdout.split(), ["after", "there"])
