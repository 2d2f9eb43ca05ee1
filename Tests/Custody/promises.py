"""The promises of backups and certificates, and their checks (Rules B3, B4)."""

import json
import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

from bank import Bank


@dataclass(eq=False)
class Keyspace:
    """One keyspace of one cluster. `root` is the keyspace that had its data first."""

    cluster: str
    name: str
    number: int
    step: int
    root: "Keyspace | None" = None
    is_destroyed: bool = False


@dataclass
class Round:
    version: int
    content: dict[Keyspace, str]
    # Whether the agent has said that the round can be restored.
    is_promised: bool


@dataclass(eq=False)
class Backup:
    cluster: str
    path: Path
    rounds: list[Round] = field(default_factory=list)
    # The rounds and keyspaces that opened at the last check, and the files at that check.
    opened: list[tuple[Round, Keyspace]] = field(default_factory=list)
    checked: object = None

    def check(self, bank: Bank, keys: list[Path]) -> int:
        """Reads each round that the agent or the list calls restorable. Returns their number."""
        state = sorted(self.path.rglob("*")), [key.read_text() for key in keys]
        if state == self.checked:
            return 0
        source = ["--from", self.path, *(f"--keys={key}" for key in keys)]
        listed = bank.attempt("backup", "list", *source, "--json")
        windows = json.loads(listed.stdout)["windows"] if listed.returncode == 0 else []
        newest = max((each.version for each, _ in self.opened), default=0)
        self.checked, self.opened = state, []
        for each in self.rounds:
            is_kept = any(self.path.glob(f"manifests/{each.version:020}-*"))
            offered = {
                window["keyspace"]
                for window in windows
                if window["fromVersion"] <= each.version <= window["throughVersion"]
            }
            for keyspace in each.content:
                is_due = None in offered or (each.is_promised and is_kept)
                if keyspace.name in offered or (is_due and not keyspace.is_destroyed):
                    choice = "--at", each.version, "--keyspace", keyspace.name, "--into", "probe"
                    bank.tenon("restore", *source, *choice, "--dry-run")
                    self.opened.append((each, keyspace))
        left = max((each.version for each, _ in self.opened), default=0)
        assert left >= newest, f"{self.path} has lost the last round that the stored keys open"
        return len(self.opened)


@dataclass(frozen=True)
class KeyCopy:
    """A key of backups outside the cluster: in an export, or wrapped in a backup."""

    place: Path
    key: str


def keys_in(place: Path) -> Iterator[tuple[KeyCopy, int]]:
    """Yields the keys in an export or a backup, with the numbers of their keyspaces."""
    if place.is_dir():
        found = [file.name.split("-")[:2] for file in place.glob("keys/*")]
    else:
        found = re.findall(r"^\S+/(\d+) (\d+) ", place.read_text(), re.MULTILINE)
    for number, key in found:
        yield KeyCopy(place, key), int(number)


@dataclass
class Certificate:
    keyspace: Keyspace
    step: int
    text: str

    @property
    def exported_keys(self) -> set[str]:
        return set(re.findall(r"\d+", " ".join(re.findall(r"key IDs ([\d, ]+)", self.text))))

    def admits(self, copy: KeyCopy, owner: Keyspace, since: int, forgotten: set[int]) -> bool:
        """Whether a key opens none of the destroyed data, or the certificate names its place.

        `since` is the step that has made the copy. A recovery has lost the steps `forgotten`.
        """
        if (owner.root or owner) is not (self.keyspace.root or self.keyspace):
            return True
        if {since, owner.step} & forgotten and "forgot in a recovery" in self.text:
            return True
        if owner is self.keyspace:
            if copy.place.is_dir():
                return f":{copy.place}, which the recovery key opens" in self.text
            return since < self.step and copy.key in self.exported_keys
        # A destroyed copy has its own certificate. A later copy comes from a place that is checked.
        if owner.is_destroyed or owner.step > self.step:
            return True
        if owner.cluster != self.keyspace.cluster:
            return f"of cluster {owner.cluster}," in self.text
        return f"destroy {owner.name} --number {owner.number}`" in self.text
