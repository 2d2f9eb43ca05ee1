#!/usr/bin/env python3
"""Prints each change of the keys with a prefix once, even if nodes fail.

usage: TENON_TOKEN=… watch.py PREFIX URL…      with the HTTP address of each node
"""

import http.client
import itertools
import json
import os
import sys
import time
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Iterable, Iterator
from typing import Any


def events(lines: Iterable[bytes]) -> Iterator[dict[bytes, bytes]]:
    """Yields the fields of each complete event. Only an empty line completes an event."""
    fields: dict[bytes, bytes] = {}
    for line in lines:
        if line == b"\n":
            yield fields
            fields = {}
        else:
            name, _, value = line.rstrip(b"\n").partition(b": ")
            fields[name] = value


def watch(prefix: str, urls: list[str]) -> Iterator[Any]:
    """Yields the messages of a watch. After a failure, it continues at the next node."""
    headers = {"Authorization": "Bearer " + os.environ["TENON_TOKEN"], "Content-Type": "application/json"}
    path = "/v1/watch/default?" + urllib.parse.urlencode({"prefix": prefix})
    # A position can be too long for a header, so it travels in the body of a POST.
    body = None
    for url in itertools.cycle(urls):
        try:
            request = urllib.request.Request(url + path, body, headers)
            with urllib.request.urlopen(request, timeout=30) as stream:
                for event in events(stream):
                    # An event `failure` has no ID. If its cause lasts, the next request fails.
                    if b"id" in event:
                        body = json.dumps({"after": event[b"id"].decode()}).encode()
                        yield json.loads(event[b"data"])
        except urllib.error.HTTPError as answer:
            if answer.code not in (429, 502, 503, 504):
                sys.exit(answer.read().decode())
        except (OSError, http.client.HTTPException) as error:
            print(f"{url}: {error!r}", file=sys.stderr)
        time.sleep(0.2)


if __name__ == "__main__":
    if len(sys.argv) < 3 or "TENON_TOKEN" not in os.environ:
        sys.exit(__doc__)
    for message in watch(sys.argv[1], sys.argv[2:]):
        if message["event"] == "start":
            print("watching", file=sys.stderr)
        for change in message.get("changes", []):
            print(json.dumps(change), flush=True)
