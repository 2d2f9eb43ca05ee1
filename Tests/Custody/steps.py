"""Draws the steps of an operator from a seed, and checks all promises after each step."""

import argparse
import contextlib
import json
import random
import re
import tempfile
from collections import Counter
from collections.abc import Callable
from pathlib import Path

from bank import Bank
from commands import eventually
from promises import Backup, Certificate, KeyCopy, Keyspace, Round, keys_in

NAMES = "cards", "loans", "notes"


class Career:
    """An operator who follows the messages. A step returns False if it is impossible now."""

    def __init__(self, folder: Path, seed: int, counts: Counter[str]) -> None:
        self.folder, self.draws, self.counts, self.step = folder, random.Random(seed), counts, 0
        # With an even seed, the operator relies on exports in the first half of the steps.
        self.wants_recovery_key = seed % 2 == 1
        self.stack = contextlib.ExitStack()
        self.stored: list[Path] = []
        self.backups: list[Backup] = []
        self.certificates: list[Certificate] = []
        self.keyspaces: list[Keyspace] = []
        self.owners: dict[str, Keyspace] = {}
        self.copies: dict[KeyCopy, int] = {}
        self.forgotten: set[int] = set()

    def found_cluster(self) -> None:
        self.stack.close()
        self.bank = self.stack.enter_context(Bank(self.file("bank")))
        self.bank.encrypt()
        self.cluster = json.loads(self.bank.tenon("status", "--json"))["cluster"]
        self.nodes = ["n1", "n2", "n3"]
        self.live: dict[str, Keyspace] = {}
        self.targets: dict[int, Backup] = {}
        self.last_export: Path | None = None
        # The node that is down, the step of its loss, and the keyspaces that it knows.
        self.down: tuple[str, int, dict[str, Keyspace]] | None = None
        self.add("default")

    def file(self, kind: str) -> Path:
        return self.folder / f"{kind}-{self.step}"

    def add(self, name: str, source: Keyspace | None = None) -> None:
        root = source and (source.root or source)
        self.live[name] = Keyspace(self.cluster, name, self.bank.keyspaces()[name], self.step, root)
        self.keyspaces.append(self.live[name])

    def free_name(self) -> str | None:
        free = [name for name in NAMES if name not in self.live]
        return self.draws.choice(free) if free else None

    def order(self, *words: object) -> None:
        """Gives an order that ends with exit code 1 exactly if a node is down."""
        self.bank.attempt(*words, status=1 if self.down else 0)

    def source(self, backup: Backup) -> list[object]:
        return ["--from", backup.path, *(f"--keys={key}" for key in self.stored)]

    def forget(self, name: str) -> None:
        del self.live[name]
        eventually(lambda: name not in self.bank.keyspaces(), pause=0.2)

    def create(self) -> bool:
        if name := self.free_name():
            self.bank.tenon("keyspace", "create", name, "--timeout", "60s")
            self.add(name)
            self.bank.tenon("put", "--keyspace", name, "born", self.step, "--timeout", "60s")
        return bool(name)

    def drop(self) -> bool:
        if names := sorted(set(self.live) - {"default"}):
            self.bank.tenon("keyspace", "drop", name := self.draws.choice(names), "--yes")
            self.forget(name)
        return bool(names)

    def rotate(self) -> bool:
        self.order("key", "rotate", *self.draws.sample(sorted(self.live), self.draws.randrange(2)))
        return True

    def rewrap(self) -> bool:
        self.bank.add_master_key()
        self.order("key", "rewrap")
        if not self.down:
            self.bank.master.write_text(self.bank.master.read_text().split()[0])
        return True

    def export(self) -> bool:
        said = self.bank.attempt("key", "export", "--out", self.file("export"), status=0).stderr
        if self.last_export and "keep the exports" not in said:
            self.stored.remove(self.last_export)
        self.last_export = self.file("export")
        self.stored.append(self.last_export)
        return True

    def store_recovery_key(self) -> bool:
        if self.wants_recovery_key:
            self.order("key", "recovery", "create", "--replace", "--out", self.file("recovery"))
            self.stored.append(self.file("recovery"))
        return self.wants_recovery_key

    def back_up(self, *options: str) -> bool:
        slot = self.draws.choice([0, 0, 1])
        backup = self.targets.setdefault(slot, Backup(self.cluster, self.file(f"backup{slot}")))
        for name in self.live:
            self.bank.tenon("put", "--keyspace", name, "step", self.step, "--timeout", "60s")
        done = self.bank.attempt("backup", "run", "--to", backup.path, "--once", "--json", *options)
        if len(self.nodes) == 1 and "give a new --to" in done.stderr:
            del self.targets[slot]
            return self.back_up(*options)
        assert done.stdout, done.stderr
        report = json.loads(done.stdout.splitlines()[-1])
        assert report["complete"] and "is damaged" not in done.stderr, done.stderr
        assert done.returncode == (0 if report["keysStored"] else 1), done.stderr
        content = {each: self.bank.rows(name) for name, each in self.live.items()}
        backup.rounds.append(Round(report["version"], content, report["keysStored"]))
        self.backups += [] if backup in self.backups else [backup]
        return True

    def back_up_and_prune(self) -> bool:
        # A round becomes obsolete only after two later full backups.
        return all(self.back_up("--full-every", "1ms", "--keep", "1ms") for _ in range(2))

    def prune(self) -> bool:
        if opened := [backup for backup in self.targets.values() if backup.opened]:
            source = self.source(self.draws.choice(opened))
            self.bank.tenon("backup", "prune", *source, "--keep", "1ms")
        return bool(opened)

    def destroy(self) -> bool:
        own = [each for each in self.keyspaces if each.cluster == self.cluster]
        choices = [
            each
            for each in own
            if not each.is_destroyed and each.step not in self.forgotten and each.name != "default"
        ]
        if not choices:
            return False
        victim, out = self.draws.choice(choices), self.file("certificate")
        away = [backup.path for backup in self.targets.values() if self.draws.random() < 0.3]
        for path in away:
            path.rename(path.with_suffix(".away"))
        self.order(
            "keyspace", "destroy", victim.name, "--number", victim.number, "--yes", "--out", out
        )
        for path in away:
            path.with_suffix(".away").rename(path)
        # A recovery can give the number of a lost keyspace to a new one.
        for each in own:
            each.is_destroyed |= each.number == victim.number
        if self.live.get(victim.name) is victim:
            self.forget(victim.name)
        text = "\n".join(json.loads(out.read_text())["certificate"]["mayRemain"])
        assert not self.down or f"on node {self.down[0]}," in text, text
        self.certificates.append(certificate := Certificate(victim, self.step, text))
        for key in sorted(certificate.exported_keys) if self.draws.random() < 0.5 else []:
            for file in self.stored:
                file.write_text(re.sub(rf"(?m)^\S+ {key} .*\n", "", file.read_text()))
        return True

    def restore_keyspace(self) -> bool:
        choices = [(each, *pair) for each in self.targets.values() for pair in each.opened]
        choices = [choice for choice in choices if choice[2].step not in self.forgotten]
        if not choices or not (name := self.free_name()):
            return False
        backup, chosen, keyspace = self.draws.choice(choices)
        choice = "--at", chosen.version, "--keyspace", keyspace.name, "--into", name
        self.bank.tenon("restore", *self.source(backup), *choice)
        assert self.bank.rows(name) == chosen.content[keyspace]
        self.add(name, keyspace)
        return True

    def restore_cluster(self) -> bool:
        if not (opened := [backup for backup in self.targets.values() if backup.opened]):
            return False
        backup = self.draws.choice(opened)
        chosen = backup.opened[-1][0]
        wanted = [keyspace for each, keyspace in backup.opened if each is chosen]
        omitted = [f"--without={each.name}" for each in chosen.content if each not in wanted]
        self.found_cluster()
        self.bank.tenon("restore", *self.source(backup), "--at", chosen.version, *omitted)
        for keyspace in wanted:
            assert self.bank.rows(keyspace.name) == chosen.content[keyspace]
            self.add(keyspace.name, keyspace)
        return True

    def lose_node(self) -> bool:
        if self.down or len(self.nodes) == 1:
            return False
        # All nodes confirm this order, so the lost node knows each earlier step.
        self.rewrap()
        self.down = self.draws.choice(self.nodes), self.step, dict(self.live)
        self.bank.control("kill", self.down[0])
        self.bank.content()
        return True

    def recover(self) -> bool:
        """Continues from the lost node alone, which has missed all steps since its loss."""
        if not self.down:
            return False
        survivor, since, self.live = self.down
        self.bank.control("stop")
        lost = ",".join(node for node in self.nodes if node != survivor)
        command = ["recover", "--dir", self.bank.folder, "--lost", lost]
        plan = self.bank.attempt(*command)
        confirmation = re.search("--confirm '(.*)'", plan.stdout + plan.stderr)
        assert confirmation, plan
        self.bank.tenon(*command, "--confirm", confirmation[1])
        self.nodes, self.down = [survivor], None
        self.forgotten |= set(range(since, self.step))
        # These certificates have named the survivor, which now serves their data again.
        self.certificates = [each for each in self.certificates if each.step < since]
        assert set(self.bank.content()) == set(self.live)
        return True

    def check(self) -> None:
        for backup in self.backups:
            self.counts["(opened)"] += backup.check(self.bank, self.stored)
        numbers = {each.number: each for each in self.keyspaces if each.cluster == self.cluster}
        for place in self.stored + [backup.path for backup in self.backups]:
            for copy, number in keys_in(place):
                since = self.copies.setdefault(copy, self.step)
                if since == self.step and number in numbers:
                    self.owners.setdefault(copy.key, numbers[number])
                for each in self.certificates if copy.key in self.owners else []:
                    owner = self.owners[copy.key]
                    self.counts["(destroyed keys in named places)"] += owner is each.keyspace
                    is_named = each.admits(copy, owner, since, self.forgotten)
                    assert is_named, f"{copy} opens {owner}, which is not named in {each}"

    def run(self, count: int) -> None:
        """Draws from a shuffled deck, so that even a short run has each kind of step."""
        kinds = [self.drop, self.rewrap, self.export, self.store_recovery_key, self.prune]
        kinds += [self.restore_cluster, self.lose_node, self.recover]
        kinds += 2 * [self.create, self.rotate, self.destroy, self.restore_keyspace]
        kinds += 2 * [self.back_up, self.back_up_and_prune]
        deck: list[Callable[[], bool]] = [self.create]
        deck.append(self.store_recovery_key if self.wants_recovery_key else self.export)
        with self.stack:
            self.found_cluster()
            while self.step < count:
                self.step += 1
                self.wants_recovery_key |= self.step > count // 2
                while not (taken := next((kind for kind in deck if kind()), None)):
                    deck = self.draws.sample(kinds, len(kinds))
                deck.remove(taken)
                print(" ", self.step, taken.__name__, flush=True)
                self.counts[taken.__name__] += 1
                self.check()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--steps", type=int, default=40)
    parser.add_argument("seeds", type=int, nargs="*", default=range(1, 9))
    arguments = parser.parse_args()
    totals: Counter[str] = Counter()
    for number in arguments.seeds:
        print("seed", number)
        with tempfile.TemporaryDirectory(prefix="tenon-custody-") as scratch:
            Career(Path(scratch).resolve(), number, totals).run(arguments.steps)
    print("PASSED:", ", ".join(f"{kind} {total}" for kind, total in sorted(totals.items())))
