"""Frames of HTTP/2, for clients that no library would imitate."""

import contextlib
import struct
from collections.abc import Iterator
from typing import BinaryIO

DATA, HEADERS, RESET, SETTINGS, GOAWAY = 0, 1, 3, 4, 7
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + bytes([0, 0, 0, 4, 0, 0, 0, 0, 0])


def message(body: bytes) -> bytes:
    return struct.pack(">BI", 0, len(body)) + body


def frame(kind: int, flags: int, stream: int, body: bytes) -> bytes:
    return len(body).to_bytes(3, "big") + struct.pack(">BBI", kind, flags, stream) + body


def call_head(stream: int, path: bytes) -> bytes:
    """Returns the frame that begins a call of gRPC."""
    fields = [b":method", b"POST", b":scheme", b"http", b":path", path, b"content-type", b"application/grpc"]
    block = b"".join(bytes(1 - place % 2) + bytes([len(text)]) + text for place, text in enumerate(fields))
    return frame(HEADERS, 4, stream, block)


def read_frames(source: BinaryIO) -> Iterator[tuple[int, int, bytes]]:
    """Yields the kind, the stream and the body of each frame, until the connection ends."""
    with contextlib.suppress(ConnectionError):
        while len(head := source.read(9)) == 9:
            yield head[3], int.from_bytes(head[5:], "big"), source.read(int.from_bytes(head[:3], "big"))
