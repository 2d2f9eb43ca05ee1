"""Lets Python look up names only in the file that HOSTS_FILE names, as `jdk.net.hosts.file` does for Java."""

import os
import socket
from pathlib import Path
from typing import Any


def install() -> None:
    resolve = socket.getaddrinfo

    def look_up(host: str, port: int, *more: Any, **options: Any) -> list[Any]:
        lines = map(str.split, Path(os.environ["HOSTS_FILE"]).read_text().splitlines())
        addresses = [address for address, name in lines if name == host] or [host]
        return [each for address in addresses for each in resolve(address, port, *more, **options, flags=socket.AI_NUMERICHOST)]

    socket.getaddrinfo = look_up
