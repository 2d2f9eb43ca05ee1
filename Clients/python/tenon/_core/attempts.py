"""Sends one request to one node, and interprets its answer."""

import time
from dataclasses import dataclass
from http import HTTPStatus
from typing import NamedTuple

from .._errors import Outcome, Unavailable
from .._values import error_in
from .clock import ClusterClock, Key, refuses_key_as_ahead
from .epochs import Epochs, term_of
from .link import Answer, Attempt, Failure, Request, Route
from .nodes import Node

_HEALTH = Request(Route.HEALTH)


class Reply(NamedTuple):
    """A successful answer, with its node and the monotonic time of its request."""

    answer: Answer
    node: Node
    sent_at: float


@dataclass(frozen=True)
class Attempts:
    """Makes single attempts. Each method raises `Failure`, and waits for a silent node for `patience` seconds."""

    clock: ClusterClock
    epochs: Epochs

    async def run(self, node: Node, request: Request, key: Key | None, patience: float) -> Reply:
        """Returns a successful answer."""
        sent_at = time.monotonic()
        answer = await self._exchange(node, request, key, patience)
        if not (answer.json or answer.events):
            raise Failure(Unavailable(f"the status {answer.status} of {node} lacks Tenon's JSON", Outcome.UNKNOWN))
        if answer.json and self.epochs.has_ended(answer.epoch):
            raise self._ended(node, answer.epoch, error_in(answer.json).outcome)
        if answer.events or answer.json["ok"]:
            return Reply(answer, node, sent_at)
        pause = answer.json.get("retryAfterMs", 0) / 1000
        failure = Failure(error_in(answer.json, request.fields), answer.status, pause, term=term_of(answer.epoch))
        if key and refuses_key_as_ahead(answer.json):
            self.clock.set_back(answer.time, answer.date)
            failure.key_lead = key.time - self.clock.now()
        raise failure

    async def prepare_write(self, node: Node, patience: float) -> None:
        """Sends a request without an effect, if a write would otherwise risk a needless doubt.

        The first key needs the cluster's time. And in TLS 1.3, only an answer shows that the node has
        accepted the certificate: its alert can get lost when it closes the connection.
        A node that has not named the newest epoch may be a promoted standby, which must get no old write (Rule B10).
        """
        if self.clock.is_set and node.epoch == self.epochs.newest and node.link and node.link.is_accepted():
            return
        try:
            answer = await self._exchange(node, _HEALTH, None, patience)
            # A proxy need not pass this path on, so its own answer counts.
            if answer.json and answer.status == HTTPStatus.SERVICE_UNAVAILABLE:
                raise Failure(error_in(answer.json))
            if self.epochs.has_ended(answer.epoch):
                raise self._ended(node, answer.epoch, Outcome.NOT_APPLIED)
        except Failure as failure:
            failure.error.outcome = Outcome.NOT_APPLIED
            raise

    async def ask_health(self, node: Node, patience: float) -> bool:
        """Returns whether the node lives, and notes its epoch and its time."""
        answer = await self._exchange(node, _HEALTH, None, patience)
        return bool(answer.json.get("ok"))

    async def _exchange(self, node: Node, request: Request, key: Key | None, patience: float) -> Answer:
        assert node.link, f"{node} has no address"
        asked_at = self.clock.now()
        answer = await node.link.exchange(Attempt(request, key, self.epochs.newest, patience))
        if answer.epoch and answer.epoch != node.epoch:
            self._note_epoch(node, answer)
        if not self.epochs.has_ended(answer.epoch):
            self.clock.note(answer.status, answer.time, answer.date, asked_at)
        return answer

    def _note_epoch(self, node: Node, answer: Answer) -> None:
        # A new client also sees the term rise, if the standby answers first.
        if term_of(answer.epoch) > self.epochs.term and (node.epoch or self.clock.has_made_key):
            self.clock.begin_term(answer.time)
        self.epochs.note(answer.epoch)
        node.epoch = answer.epoch

    def _ended(self, node: Node, epoch: int, outcome: Outcome) -> Failure:
        if epoch >> 32 < self.epochs.newest >> 32:
            message = f"the cluster of {node} is not the primary: see `tenon standby status`"
        else:
            message = f"a recovery has ended the epoch of {node}: remove it from the endpoints"
        return Failure(Unavailable(message, outcome))
