"""Opens many connections at once for Benchmarks/flood, and keeps them for ten seconds.

usage: flood-load.py silent|stalled|valid COUNT HOST:PORT CERTIFICATES
"""

import contextlib
import selectors
import socket
import ssl
import sys
import time

SECONDS = 10
SOURCE_ADDRESSES = 200


def client_context(folder):
    context = ssl.create_default_context(cafile=f"{folder}/ca.pem")
    context.check_hostname = False
    context.load_cert_chain(f"{folder}/client.pem", f"{folder}/client.key")
    context.set_alpn_protocols(["tenon/1"])
    return context


def first_message(context):
    """Returns a ClientHello. Each copy costs the sender nothing, and the node a signature."""
    output = ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), output).do_handshake()
    return output.read()


def connect(number, host, port):
    connection = socket.socket()
    connection.setblocking(False)
    connection.bind((f"127.0.0.{2 + number % SOURCE_ADDRESSES}", 0))
    connection.connect_ex((host, int(port)))
    return connection


def main(kind, count, address, folder):
    context = client_context(folder)
    hello = first_message(context)
    waiting, finished = selectors.DefaultSelector(), []
    for number in range(int(count)):
        waiting.register(connect(number, *address.split(":")), selectors.EVENT_WRITE)
    end = time.monotonic() + SECONDS
    while time.monotonic() < end:
        for key, _ in waiting.select(0.1):
            connection = waiting.unregister(key.fileobj).fileobj
            try:
                if kind == "stalled":
                    connection.send(hello)
                if kind == "valid" and key.events == selectors.EVENT_WRITE:
                    connection = context.wrap_socket(connection, do_handshake_on_connect=False)
                if kind == "valid":
                    connection.do_handshake()
                finished.append(connection)
            except ssl.SSLWantReadError:
                waiting.register(connection, selectors.EVENT_READ)
            except OSError:
                connection.close()  # The node has dropped a surplus connection.
    print(f"{kind}: {count} connections, of which {len(finished)} sent all their bytes")


main(*sys.argv[1:])
