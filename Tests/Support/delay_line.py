"""Passes frames between two TAP devices, in their order and after a delay.

usage: delay_line.py DEVICE DEVICE MILLISECONDS

Not every kernel has netem, and VDE's wirefilter loses frames when the processors are busy.
"""

import fcntl
import os
import select
import struct
import sys
import time
from collections import deque

# From linux/if_tun.h.
TUNSETIFF, IFF_TAP, IFF_NO_PI = 0x400454CA, 0x0002, 0x1000
FRAME_BYTES_MAX = 1 << 16


def attach(device: str) -> int:
    descriptor = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(descriptor, TUNSETIFF, struct.pack("16sH22x", device.encode(), IFF_TAP | IFF_NO_PI))
    return descriptor


def forward(near: int, far: int, seconds: float) -> None:
    frames: deque[tuple[float, int, bytes]] = deque()
    while True:
        wait = max(0, frames[0][0] - time.monotonic()) if frames else None
        for source in select.select([near, far], [], [], wait)[0]:
            target = far if source == near else near
            frames.append((time.monotonic() + seconds, target, os.read(source, FRAME_BYTES_MAX)))
        while frames and frames[0][0] <= time.monotonic():
            _, target, frame = frames.popleft()
            os.write(target, frame)


if __name__ == "__main__":
    forward(attach(sys.argv[1]), attach(sys.argv[2]), float(sys.argv[3]) / 1000)
