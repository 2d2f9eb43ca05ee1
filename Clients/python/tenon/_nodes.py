"""The nodes behind the endpoints, with their idle connections. Each address of a name is a node."""

import math
import ssl
import threading
import time

from ._connection import Connection
from ._endpoints import Address, Endpoint

# A node closes a connection after 120 idle seconds. A write on it would have an unknown outcome.
_IDLE_CONNECTIONS_MAX, _IDLE_SECONDS_MAX = 256, 100


class Node:
    """One address of an endpoint. The address is None while no lookup of the name has succeeded."""

    def __init__(self, endpoint: Endpoint, address: Address | None) -> None:
        self.endpoint, self.address = endpoint, address
        self.checked_at = self.silent_at = -math.inf
        """The times at which a watch has last asked whether the node lives, and has got no answer."""
        self._mutex = threading.RLock()
        self._idle: list[Connection] = []
        self._is_retired = False

    def __str__(self) -> str:
        host = self.endpoint.url.netloc
        return f"{host} at {self.address.target[0]}" if self.address and self.endpoint.is_name else host

    def has_idle(self, tls: ssl.SSLContext | None) -> bool:
        """Whether an idle connection is still young, and has the present certificates."""
        with self._mutex:
            while self._idle:
                if self._idle[-1].tls is tls and time.monotonic() - self._idle[-1].idle_since < _IDLE_SECONDS_MAX:
                    return True
                self._idle.pop().close()
        return False

    def take_idle(self, tls: ssl.SSLContext | None) -> Connection | None:
        """Removes and returns the youngest such connection."""
        with self._mutex:
            return self._idle.pop() if self.has_idle(tls) else None

    def give_back(self, connection: Connection) -> None:
        """Keeps a connection for a later request, or closes it."""
        with self._mutex:
            if connection.sock and len(self._idle) < _IDLE_CONNECTIONS_MAX and not self._is_retired:
                connection.idle_since = time.monotonic()
                self._idle.append(connection)
            else:
                connection.close()

    def close_idle(self) -> None:
        """Closes the connections that no request uses."""
        with self._mutex:
            while self._idle:
                self._idle.pop().close()

    def disown(self) -> None:
        """Closes a forked child's copies of the idle connections. It takes no mutex, which may be held for ever."""
        idle, self._idle = self._idle, []
        for connection in idle:
            connection.close()

    def retire(self) -> None:
        """Closes the idle connections, and keeps no further ones."""
        self._is_retired = True
        self.close_idle()


class Nodes:
    """The nodes in the order of their endpoints. The client stays with a node until that node fails."""

    def __init__(self, endpoints: list[Endpoint]) -> None:
        self.names = [endpoint for endpoint in endpoints if endpoint.is_name]
        self.all = [Node(endpoint, address) for endpoint in endpoints for address in endpoint.first_addresses or [None]]
        self.current = self.all[0]
        self._endpoints = endpoints
        self._lookups = {id(name): threading.Lock() for name in self.names}
        self._mutex = threading.RLock()
        self._is_retired = False

    def leave(self, node: Node) -> None:
        """Turns to the next node, unless another thread has already left `node`."""
        with self._mutex:
            if self.current is node:
                self.current = self.all[(self.all.index(node) + 1) % len(self.all)]

    def look_up(self, name: Endpoint) -> list[Node]:
        """Returns the nodes of a name if they have changed. After a failed lookup, the known nodes stay.

        A name has one lookup at a time. Otherwise a stalled name server would hold ever more threads,
        and a late answer could replace a newer answer.
        """
        if not (lookup := self._lookups[id(name)]).acquire(blocking=False):
            return []
        try:
            return self._replace(name, name.look_up())
        except OSError:
            return []
        finally:
            lookup.release()

    def retire(self) -> None:
        """Closes the idle connections of all nodes, and keeps no further ones."""
        with self._mutex:
            self._is_retired = True
        for node in self.all:
            node.retire()

    def _replace(self, name: Endpoint, addresses: tuple[Address, ...]) -> list[Node]:
        with self._mutex:
            known = {node.address: node for node in self._of(name)}
            if self._is_retired or known.keys() == set(addresses):
                return []
            found = [known.pop(address) if address in known else Node(name, address) for address in addresses]
            self.all = [node for each in self._endpoints for node in (found if each is name else self._of(each))]
            if self.current not in self.all:
                self.current = found[0]
        for node in known.values():
            node.retire()
        return found

    def _of(self, endpoint: Endpoint) -> list[Node]:
        return [node for node in self.all if node.endpoint is endpoint]
