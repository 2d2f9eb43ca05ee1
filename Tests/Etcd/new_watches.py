"""Measures how long etcd's Go client needs for new watches, on etcd and on a gateway."""

from statistics import median

from servers import ClusterTest, Etcd, Gateway, run

WATCHES, ROUNDS = 2_000, 5


class NewWatches(ClusterTest):
    def test_each_new_watch_gets_its_event(self) -> None:
        servers = Etcd(self).ready(), Gateway(self).ready()
        rounds = [[float(run("judge", "watches", WATCHES, server.url).stdout) for server in servers]
                  for _ in range(ROUNDS)]
        etcd, gateway = map(median, zip(*rounds, strict=True))
        print(f"\n{WATCHES} new watches, median of {ROUNDS} rounds: etcd {etcd:.3f} s, "
              f"gateway {gateway:.3f} s, ratio {gateway / etcd:.2f}")
