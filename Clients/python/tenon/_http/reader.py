"""Reads one answer of HTTP/1.1 from pieces of any size. Source: RFC 9112, sections 4 to 7."""

import re
from collections.abc import Callable

# All heads of an answer together, and likewise all its trailers or the line before a chunk.
HEAD_BYTES_MAX = 128 << 10
# The largest answers of a node have half this size. In a stream, only the unread bytes count.
BODY_BYTES_MAX = 128 << 20

_VERSION = b"HTTP/1."
_HEAD_END = re.compile(rb"\n\r?\n")
_STATUS = re.compile(r"HTTP/1\.([01]) ([1-5][0-9][0-9])(?:[ \r]|$)")
_LENGTH = re.compile("[0-9]{1,18}")
_CHUNK_SIZE = re.compile(rb"([0-9a-fA-F]{1,15})[ \t]*(?:;.*)?")


class BadAnswer(OSError):
    """The bytes are no answer, exceed a limit, or end early. The connection is useless."""


class Reader:
    """Takes the bytes of a connection, until `is_complete`."""

    def __init__(self) -> None:
        self.status = 0
        """0 until the head is complete."""
        self.headers: dict[str, str] = {}
        """The names are in lower case. Commas join the values of a repeated header."""
        self.body = bytearray()
        """The body so far, without the frames of chunks. The reader of a stream removes the bytes that it has used."""
        self._buffer = bytearray()
        self._keeps_connection = False
        self._head_bytes = 0
        self._rest = 0
        # Each step returns whether it has made progress.
        self._step: Callable[[Reader], bool] | None = Reader._read_head

    @property
    def is_complete(self) -> bool:
        """Whether the body has ended."""
        return self._step is None

    @property
    def leaves_connection_usable(self) -> bool:
        """Whether the next bytes of the connection belong to the next request."""
        return self.is_complete and self._keeps_connection and not self._buffer

    def feed(self, piece: bytes) -> None:
        """Takes the next bytes, or no bytes at the end of the connection. Raises `BadAnswer`."""
        if not piece:
            if self._step is not Reader._read_until_close:
                raise BadAnswer("the connection has ended before the answer")
            self._step = None
        self._buffer += piece
        while self._step and self._buffer and self._step(self):
            pass

    def _read_head(self) -> bool:
        if not _VERSION.startswith(self._buffer[: len(_VERSION)]):
            raise BadAnswer("the answer is not HTTP: check the scheme, and use the node's HTTP port")
        end = _HEAD_END.search(self._buffer)
        if not self._has_head_bytes(end.end() if end else 0) or end is None:
            return False
        first, *lines = self._buffer[: end.start()].decode("latin-1").split("\n")
        del self._buffer[: end.end()]
        if not (status := _STATUS.match(first)):
            raise BadAnswer("the answer has no status")
        # Another status below 200 announces the real answer.
        if status[2] == "101" or not status[2].startswith("1"):
            self.status = int(status[2])
            self.headers = _headers(lines)
            self._keeps_connection = status[1] == "1" and "close" not in self.headers.get("connection", "").lower()
            self._begin_body()
        return True

    def _begin_body(self) -> None:
        if self.status in (101, 204, 304):
            self._keeps_connection &= self.status != 101
            self._step = None
        elif coding := self.headers.get("transfer-encoding"):
            if coding.lower() != "chunked":
                raise BadAnswer("the answer has another Transfer-Encoding than chunked")
            self._step = Reader._read_chunk_size
        elif (length := self.headers.get("content-length")) is not None:
            if not _LENGTH.fullmatch(length):
                raise BadAnswer("the answer has no single Content-Length")
            self._expect(int(length))
            self._step = Reader._read_sized if self._rest else None
        else:
            self._keeps_connection = False
            self._step = Reader._read_until_close

    def _read_sized(self) -> bool:
        if self._move():
            self._step = None
        return True

    def _read_until_close(self) -> bool:
        self._expect(len(self._buffer))
        return self._move()

    def _read_chunk_size(self) -> bool:
        self._head_bytes = 0
        if (line := self._line()) is None:
            return False
        if not (size := _CHUNK_SIZE.fullmatch(line)):
            raise BadAnswer("a chunk of the answer has no size")
        self._expect(int(size[1], 16))
        self._step = Reader._read_chunk if self._rest else Reader._read_trailer
        return True

    def _read_chunk(self) -> bool:
        if self._move():
            self._step = Reader._read_chunk_end
        return True

    def _read_chunk_end(self) -> bool:
        if (line := self._line()) is None:
            return False
        if line:
            raise BadAnswer("a chunk of the answer is longer than its size")
        self._step = Reader._read_chunk_size
        return True

    def _read_trailer(self) -> bool:
        line = self._line()
        if line == b"":
            self._step = None
        return line is not None

    def _expect(self, count: int) -> None:
        if len(self.body) + count > BODY_BYTES_MAX:
            raise BadAnswer(f"the body of the answer has more than {BODY_BYTES_MAX} bytes")
        self._rest = count

    def _move(self) -> bool:
        """Moves expected bytes into the body. Returns whether all have come."""
        count = min(self._rest, len(self._buffer))
        self.body += self._buffer[:count]
        del self._buffer[:count]
        self._rest -= count
        return self._rest == 0

    def _line(self) -> bytes | None:
        count = self._buffer.find(b"\n") + 1
        if not self._has_head_bytes(count):
            return None
        line = bytes(self._buffer[: count - 1])
        del self._buffer[:count]
        return line.removesuffix(b"\r")

    def _has_head_bytes(self, count: int) -> bool:
        """Counts a head or a line against the limit. The count is 0 while its end is missing."""
        if self._head_bytes + (count or len(self._buffer)) > HEAD_BYTES_MAX:
            raise BadAnswer(f"the head of the answer has more than {HEAD_BYTES_MAX} bytes")
        self._head_bytes += count
        return count > 0


def _headers(lines: list[str]) -> dict[str, str]:
    headers: dict[str, str] = {}
    for line in lines:
        name, _, value = line.partition(":")
        name = name.lower()
        value = value.strip()
        headers[name] = f"{headers[name]}, {value}" if name in headers else value
    return headers
