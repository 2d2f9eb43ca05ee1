"""etcd's own clients get from a gateway what they get from etcd."""

import os

from servers import ClusterTest, Etcd, Gateway, Process, eventually, run


class Clients(ClusterTest):
    def test_random_calls_get_the_answers_of_etcd(self):
        for seed in range(1, int(os.environ.get("SEEDS", "1")) + 1):
            etcd, gateway = Etcd(self), Gateway(self, "--plaintext", "--keyspace", f"seed{seed}")
            words = "judge", "compare", seed, 3000, etcd.ready().address, gateway.ready().address
            print(run(*words).stdout, end="")
            # The control: one more revision on one side must show.
            etcd.call("kv/put", key=b"a")
            self.assertIn("WRONG", run(*words, status=1).stdout)
            etcd.kill()
            gateway.kill()

    def test_locks_and_elections_have_one_holder_at_a_time(self):
        gateway = Gateway(self).ready()
        run("judge", "recipes", gateway.address)
        for command in ["lock", "door"], ["elect", "chair", "proposal"]:
            words, prefix = ["etcdctl", "--endpoints", gateway.url, *command], f"{command[1]}/"
            keys = len(gateway.rows())
            first = Process(self, *words)
            eventually("the first one wins", first.output)
            second = Process(self, *words)
            eventually("the second one waits", lambda keys=keys: len(gateway.rows()) == keys + 2)
            self.assertIn(prefix, first.output())
            self.assertEqual(second.output(), "")
            first.process.terminate()
            self.assertIn(prefix, eventually("the second one wins", second.output))
