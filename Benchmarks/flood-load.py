"""Opens many connections at once for Benchmarks/flood, and keeps them for ten seconds.

usage: flood-load.py silent|stalled|valid COUNT HOST:PORT CERTIFICATES
"""

import collections
import contextlib
import selectors
import socket
import ssl
import sys
import time

SECONDS = 10
SOURCE_ADDRESSES = 200
RETRY_SECONDS = 1


def client_context(folder):
    context = ssl.create_default_context(cafile=f"{folder}/ca.pem")
    context.check_hostname = False
    context.load_cert_chain(f"{folder}/client.pem", f"{folder}/client.key")
    context.set_alpn_protocols(["tenon/1"])
    return context


class Handshake:
    """A client's side of TLS. Its first message is computed before the flood."""

    def __init__(self, context):
        self.input, self.output = ssl.MemoryBIO(), ssl.MemoryBIO()
        self.session = context.wrap_bio(self.input, self.output)
        self.hello = self.answer(b"")

    def answer(self, received):
        self.input.write(received)
        with contextlib.suppress(ssl.SSLWantReadError):
            self.session.do_handshake()
        return self.output.read()


class Flood:
    def __init__(self, kind, address):
        self.kind, self.address = kind, address
        self.waiting, self.finished = selectors.DefaultSelector(), []
        self.retries, self.opened = collections.deque(), 0

    def connect(self, handshake):
        self.opened += 1
        connection = socket.socket()
        connection.setblocking(False)
        connection.bind((f"127.0.0.{2 + self.opened % SOURCE_ADDRESSES}", 0))
        connection.connect_ex(self.address)
        self.waiting.register(connection, selectors.EVENT_WRITE, handshake)

    def advance(self, connection, events, handshake):
        """Sends the next message. Returns whether the connection waits for the node."""
        if events == selectors.EVENT_WRITE:
            connection.send(b"" if self.kind == "silent" else handshake.hello)
            return self.kind == "valid"
        received = connection.recv(65536)
        if not received:
            raise ConnectionResetError
        answer = handshake.answer(received)
        connection.send(answer)
        return not answer

    def run(self):
        end = time.monotonic() + SECONDS
        while time.monotonic() < end:
            while self.retries and self.retries[0][0] <= time.monotonic():
                self.connect(self.retries.popleft()[1])
            for key, _ in self.waiting.select(0.1):
                connection = self.waiting.unregister(key.fileobj).fileobj
                try:
                    if self.advance(connection, key.events, key.data):
                        self.waiting.register(connection, selectors.EVENT_READ, key.data)
                    else:
                        self.finished.append(connection)
                except OSError:  # The node has dropped a surplus connection.
                    connection.close()
                    if not key.data.session.cipher():
                        self.retries.append((time.monotonic() + RETRY_SECONDS, key.data))


def main(kind, count, address, folder):
    context, (host, port) = client_context(folder), address.split(":")
    # A copy of one first message costs the sender nothing, and the node a signature.
    shared = Handshake(context)
    handshakes = [Handshake(context) if kind == "valid" else shared for _ in range(int(count))]
    flood = Flood(kind, (host, int(port)))
    for handshake in handshakes:
        flood.connect(handshake)
    flood.run()
    print(f"{kind}: {flood.opened} connections, of which {len(flood.finished)} sent all their bytes")
    return 0 if flood.finished else 1


sys.exit(main(*sys.argv[1:]))
