"""Sends requests to any node that answers, and repeats them so that a write runs once."""

import contextlib
import os
import time
from collections.abc import Callable
from dataclasses import dataclass

from .._errors import Invalid, Unavailable
from .attempts import Attempts, Reply
from .clock import ClusterClock
from .epochs import Epochs, term_of
from .leaders import Leaders
from .lifetime import Lifetime
from .link import Endpoint, Failure, Hint, Request, Route
from .nodes import NewLink, Node, Nodes
from .retries import PATIENCE_SECONDS, PAUSE_SECONDS_MAX, Retries
from .runtime import Runtime
from .turns import Turns

# The renewal of a lease must not wait behind other calls.
_NEEDING_TURNS = frozenset({Route.OPERATION, Route.GET, Route.PUT})


@dataclass(frozen=True)
class Parts:
    """The endpoints of a client, with its driver and its transport."""

    endpoints: list[Endpoint]
    new_runtime: Callable[[], Runtime]
    new_link: NewLink


class Sender:
    """The nodes and the background work of a client in one process."""

    def __init__(self, parts: Parts, parent: "Sender | None" = None) -> None:
        self._parts = parts
        self._process = os.getpid()
        self._forks: dict[int, Sender] = {}
        self.lifetime: Lifetime = Lifetime(parts.new_runtime(), is_over=parent is not None and parent.lifetime.is_over)
        self._nodes: Nodes = Nodes(parts.endpoints, parts.new_link, self.lifetime, parent._nodes if parent else None)
        self._epochs: Epochs = Epochs(self._nodes, self.lifetime, parent._epochs.newest if parent else 0)
        self._clock: ClusterClock = parent._clock if parent else ClusterClock()
        self._attempts = Attempts(self._clock, self._epochs)
        self._turns = Turns(self.lifetime)
        self._leaders = Leaders()

    @property
    def epoch(self) -> int:
        """The newest epoch that any answer has named, or 0."""
        return self._epochs.newest

    @property
    def history(self) -> tuple[int, int]:
        """A value that changes with each promotion and each recovery."""
        epoch = self.epoch
        return term_of(epoch), epoch & 0xFFFF_FFFF

    def here(self) -> "Sender":
        """Returns the sender of the calling process.

        A forked child must not read its parent's answers, nor wait for its parent's threads and mutexes.
        Servers such as uWSGI fork without the hooks of `os.register_at_fork`, so the process ID decides.
        """
        process = os.getpid()
        newest = self
        while newest._forks:
            newest = next(iter(newest._forks.values()))
        if newest._process == process:
            return newest
        newest._nodes.disown()
        # All threads of the child get the same sender, because `setdefault` is atomic.
        return newest._forks.setdefault(process, Sender(self._parts, parent=newest))

    async def check_names(self, timeout: float) -> None:
        """Raises `ValueError` if a name could lead a token in clear text beyond loopback.

        Each later lookup has the same check, so a lookup that outlasts the timeout needs no verdict.
        """
        deadline = time.monotonic() + timeout
        lookups = {name: self._nodes.look_up(name) for name in self._nodes.names if name.needs_loopback}
        for name, lookup in lookups.items():
            await lookup.end.sleep(deadline - time.monotonic())
            if lookup.error:
                raise name.clear_text_error() from lookup.error

    def leave(self, node: Node) -> None:
        """Turns to the next node, unless another caller has already left `node`."""
        self._nodes.leave(node)

    async def is_outdated(self, stream: Reply) -> bool:
        """Whether a recovery or a promotion has ended the epoch of an open stream."""
        await self._epochs.refresh(self._ask_epoch, time.monotonic() + PATIENCE_SECONDS)
        return self._epochs.has_ended(stream.answer.epoch)

    async def finds_silent(self, node: Node, since: float) -> bool:
        """Tells a stalled node from a stream that has been quiet `since` a time. All streams share one question."""
        if time.monotonic() - max(since, node.checked_at) >= PATIENCE_SECONDS:
            node.checked_at = time.monotonic()
            try:
                await self._attempts.ask_health(node, PATIENCE_SECONDS)
            except Failure as failure:
                if failure.is_silence:
                    node.silent_at = time.monotonic()
        return node.silent_at > since

    async def send(self, request: Request, deadline: float) -> Reply:
        """Repeats a request until it has a definite answer, or until the monotonic `deadline`."""
        retries = Retries(request.is_write)
        try:
            while not self.lifetime.is_over and request.is_wanted():
                if self._epochs.needs_refresh(time.monotonic()):
                    await self._epochs.refresh(self._ask_epoch, deadline)
                has_turn = request.route not in _NEEDING_TURNS or self._turns.try_take(retries)
                has_turn = has_turn or await self._turns.wait(retries, deadline)
                start = time.monotonic()
                if not has_turn or self.lifetime.is_over or start >= deadline:
                    break
                node, hint = self._choose(request, retries, start)
                try:
                    reply = await self._attempt(node, request, retries, start, deadline)
                except Failure as failure:
                    self._turns.give_back(retries)
                    if await self._prepare_retry(node, failure, retries, start, deadline):
                        continue
                    break
                self._turns.give_back(retries)
                if reply:
                    if hint or reply.answer.hint:
                        self._learn_leader(request.keyspace, hint, reply)
                    return reply
            if self.lifetime.is_over:
                retries.error = Invalid("the client is closed")
            raise retries.final_error()
        except BaseException:
            self._turns.give_back(retries)
            raise

    def _choose(self, request: Request, retries: Retries, now: float) -> tuple[Node, Hint | None]:
        """Returns the node for the next attempt, and the known hint for its key."""
        if (epoch := self._epochs.newest) != self._leaders.epoch:
            self._leaders = Leaders(epoch)
        hint = self._leaders.of(request.keyspace, request.key) if request.key else None
        if hint and retries.error is None:
            return self._nodes.numbered(hint.leader, epoch, now), hint
        return self._nodes.serving(epoch), hint

    async def _prepare_retry(
        self, node: Node, failure: Failure, retries: Retries, start: float, deadline: float
    ) -> bool:
        """Returns whether the call makes a further attempt."""
        now = time.monotonic()
        if (retry := retries.after(failure, now - start, len(self._nodes.all))) is None:
            return False
        if failure.status is None:
            node.failed_at = now
        if retry.leaves_node:
            self.leave(node)
        if retry.doubts_epoch:
            self._epochs.doubt()
        else:
            self._epochs.hurry()
        # An attempt without time would only hide the last error, and could leave a write in doubt.
        if now + retry.pause + min(retry.pause, PAUSE_SECONDS_MAX) >= deadline:
            return False
        await self.lifetime.alarm().sleep(retry.pause)
        return True

    def _learn_leader(self, keyspace: str, known: Hint | None, reply: Reply) -> None:
        if hint := reply.answer.hint:
            self._leaders.note(keyspace, hint)
        elif known and reply.node.link and reply.node.link.number != known.leader:
            # This node names no other leader, so it may be the new one.
            self._leaders.forget(keyspace, known)

    async def _attempt(
        self, node: Node, request: Request, retries: Retries, now: float, deadline: float
    ) -> Reply | None:
        """Returns None if the request was not sent, and no node has failed."""
        patience = min(retries.patience, request.patience_max, deadline - now)
        if node.address is None:
            await self._await_addresses(node.endpoint, patience)
            return None
        if request.is_write:
            await self._attempts.prepare_write(node, patience)
            retries.enter(self._epochs.term)
            if retries.key is None and not request.is_repeatable:
                if (wait := self._clock.seconds_until_keys()) > 0:
                    await self.lifetime.alarm().sleep(min(wait, patience))
                    return None
                retries.key = self._clock.new_key()
                if request.set_time:
                    request.set_time(retries.key.time)
            patience = min(patience, deadline - time.monotonic())
        if patience <= 0:
            return None
        return await self._attempts.run(node, request, retries.key, patience)

    async def _await_addresses(self, name: Endpoint, patience: float) -> None:
        lookup = self._nodes.look_up(name)
        if await lookup.end.sleep(patience):
            raise Failure(Unavailable(f"cannot look up {name.host}: the name server has not answered"))
        if lookup.error:
            raise Failure(Unavailable(f"cannot look up {name.host}: {lookup.error}"))
        self._epochs.doubt()

    async def _ask_epoch(self, node: Node) -> bool:
        """Returns whether the node has answered. The first attempt can take a connection from before a restart."""
        for _ in range(2):
            with contextlib.suppress(Failure):
                if await self._attempts.ask_health(node, PATIENCE_SECONDS):
                    return True
        node.failed_at = time.monotonic()
        return False
