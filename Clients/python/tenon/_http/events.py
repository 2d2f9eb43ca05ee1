"""Reads the server-sent events of a watch."""

import json
import time

from .._values import Json
from .connection import Connection
from .reader import Reader


class EventStream:
    """The `Events` of an answer whose head `reader` has read."""

    def __init__(self, connection: Connection, reader: Reader) -> None:
        self.heard_at = time.monotonic()
        self._connection = connection
        self._reader = reader
        self._data = b""
        # So many bytes of the body have no line break. A large event is searched only once.
        self._searched = 0

    async def next(self, seconds: float) -> Json | None:
        """Returns a whole event, or None if the stream has broken."""
        try:
            while (event := self._take_event()) is None and not self._reader.is_complete:
                self._reader.feed(await self._connection.receive(seconds))
                self.heard_at = time.monotonic()
        except TimeoutError:
            raise
        except (OSError, ValueError):
            return None
        return event

    def abort(self) -> None:
        """Breaks the stream."""
        self._connection.abort()

    def close(self) -> None:
        """Frees the connection."""
        self._connection.close()

    def _take_event(self) -> Json | None:
        """Only an empty line completes an event."""
        body = self._reader.body
        while (end := body.find(b"\n", self._searched)) >= 0:
            line = bytes(body[:end])
            del body[: end + 1]
            self._searched = 0
            if line.startswith(b"data:"):
                self._data = line.removeprefix(b"data:")
            elif not line and self._data:
                event = dict(json.loads(self._data))
                self._data = b""
                return event
        self._searched = len(body)
        return None
