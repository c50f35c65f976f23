"""A network cable with delay and loss, for kernels without netem.

Usage: line.py DEVICE DEVICE DELAY_MS LOSS_PERCENT. Creates both TAP devices, prints "ready", and
forwards frames between them until it is killed.
"""

import collections
import contextlib
import fcntl
import os
import random
import select
import struct
import sys
import time

TUNSETIFF, IFF_TAP, IFF_NO_PI = 0x400454CA, 0x0002, 0x1000


def tap(name):
    descriptor = os.open("/dev/net/tun", os.O_RDWR)
    fcntl.ioctl(descriptor, TUNSETIFF, struct.pack("16sH", name.encode(), IFF_TAP | IFF_NO_PI))
    return descriptor


def main():
    near, far = tap(sys.argv[1]), tap(sys.argv[2])
    delay, loss = float(sys.argv[3]) / 1000, float(sys.argv[4]) / 100
    draw = random.Random(sys.argv[1]).random
    queue = collections.deque()
    print("ready", flush=True)
    while True:
        timeout = max(0, queue[0][0] - time.monotonic()) if queue else None
        for source in select.select([near, far], [], [], timeout)[0]:
            frame = os.read(source, 65536)
            if draw() >= loss:
                queue.append((time.monotonic() + delay, far if source == near else near, frame))
        while queue and queue[0][0] <= time.monotonic():
            _, target, frame = queue.popleft()
            # A device that is down refuses frames.
            with contextlib.suppress(OSError):
                os.write(target, frame)


main()
