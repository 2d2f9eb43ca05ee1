"""The nodes behind the endpoints. Each address of a name is a node."""

import math
import threading
from collections.abc import Callable
from dataclasses import dataclass
from typing import TypeAlias

from .lifetime import Lifetime
from .link import Address, Endpoint, Link
from .runtime import Alarm

NewLink: TypeAlias = Callable[[Endpoint, Address, Lifetime], Link]

# After a failure, no hint leads to a node for this time. Each unanswered roll call renews it.
_AVOIDING_SECONDS = 5.0


@dataclass(eq=False)
class Node:
    """One address of an endpoint. It has no address and no link while no lookup of the name has succeeded."""

    endpoint: Endpoint
    address: Address | None
    link: Link | None
    checked_at: float = -math.inf
    """The time at which a watch has last asked whether the node lives."""
    silent_at: float = -math.inf
    """The time at which such a question has last got no answer."""
    failed_at: float = -math.inf
    """The time of the last failed attempt."""
    epoch: int = 0
    """The epoch that the node has last named, or 0."""

    def is_behind(self, epoch: int) -> bool:
        """Whether the node is known to have an older epoch, as the nodes of a standby have."""
        return 0 < self.epoch < epoch

    def __str__(self) -> str:
        return self.endpoint.described(self.address)


@dataclass
class Lookup:
    """One question for the addresses of a name."""

    end: Alarm
    error: OSError | None = None


class Nodes:
    """The nodes in the order of their endpoints. The client stays with a node until that node fails."""

    def __init__(
        self, endpoints: list[Endpoint], new_link: NewLink, lifetime: Lifetime, parent: "Nodes | None"
    ) -> None:
        """A forked child begins with the addresses that its `parent` knows."""
        self._endpoints = endpoints
        self._new_link = new_link
        self._lifetime = lifetime
        self._lookups: dict[Endpoint, Lookup] = {}
        self._mutex = threading.RLock()
        self.names = [endpoint for endpoint in endpoints if endpoint.is_name]
        if parent:
            self.all: list[Node] = [self._node(node.endpoint, node.address) for node in parent.all]
        else:
            self.all = [self._node(endpoint, endpoint.address) for endpoint in endpoints]
        self.current = self.all[0]

    def serving(self, epoch: int) -> Node:
        """Returns the current node. Passes the nodes that are behind `epoch`, unless all are."""
        if self.current.is_behind(epoch):
            with self._mutex:
                place = self.all.index(self.current)
                in_turn = self.all[place:] + self.all[:place]
                self.current = next((node for node in in_turn if not node.is_behind(epoch)), self.current)
        return self.current

    def numbered(self, number: int, epoch: int, now: float) -> Node:
        """Returns the node that a hint names, if it is known and is not failing, or else the current node."""
        for node in self.all:
            # Both clusters of a pair have a node with this number.
            is_named = node.link and node.link.number == number and not node.is_behind(epoch)
            if is_named and now - node.failed_at > _AVOIDING_SECONDS:
                return node
        return self.serving(epoch)

    def leave(self, node: Node) -> None:
        """Turns to the next node, unless another caller has already left `node`."""
        with self._mutex:
            if self.current is node:
                self.current = self.all[(self.all.index(node) + 1) % len(self.all)]

    def look_up(self, name: Endpoint, then: Callable[[list[Node]], None] = lambda _: None) -> Lookup:
        """Starts a lookup, or returns the running one. After a failed lookup, the known nodes stay.

        `then` is called once: with the nodes of the name if a new lookup has changed them, or else with none.

        A name has one lookup at a time. Otherwise a stalled name server would hold ever more threads,
        and a late answer could replace a newer answer.
        """
        lookup = Lookup(self._lifetime.alarm())
        with self._mutex:
            running = self._lookups.setdefault(name, lookup)
        if running is lookup:
            self._lifetime.runtime.start("tenon-lookup", lambda: self._ask(name, lookup, then), is_brief=True)
        else:
            then([])
        return running

    def disown(self) -> None:
        """Drops a forked child's copies of the connections."""
        for node in self.all:
            if node.link:
                node.link.disown()

    async def _ask(self, name: Endpoint, lookup: Lookup, then: Callable[[list[Node]], None]) -> None:
        changed = []
        try:
            changed = self._replace(name, await self._lifetime.runtime.look_up(name))
        except OSError as error:
            lookup.error = error
        finally:
            with self._mutex:
                del self._lookups[name]
            lookup.end.ring()
            then(changed)

    def _replace(self, name: Endpoint, addresses: tuple[Address, ...]) -> list[Node]:
        with self._mutex:
            known = {node.address: node for node in self._of(name)}
            if self._lifetime.is_over or known.keys() == set(addresses):
                return []
            found = [known.pop(address) if address in known else self._node(name, address) for address in addresses]
            self.all = [node for each in self._endpoints for node in (found if each is name else self._of(each))]
            if self.current not in self.all:
                self.current = found[0]
        for node in known.values():
            if node.link:
                node.link.retire()
        return found

    def _node(self, endpoint: Endpoint, address: Address | None) -> Node:
        if address is None:
            return Node(endpoint, None, None)
        link = self._new_link(endpoint, address, self._lifetime)
        return Node(endpoint, address, self._lifetime.adopt(link, lambda link: link.retire()))

    def _of(self, endpoint: Endpoint) -> list[Node]:
        return [node for node in self.all if node.endpoint is endpoint]
