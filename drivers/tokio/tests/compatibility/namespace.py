"""A private network for the nodes, in which the ports of stored tickets and settings are free."""

import contextlib
import fcntl
import os
import shutil
import socket
import struct
import subprocess
import sys

IN_NAMESPACE = "CHECK_IN_NAMESPACE"
SIOCSIFFLAGS = 0x8914


def isolate():
    """Restarts this script in a network namespace with only loopback, and returns whether it is in one."""
    if IN_NAMESPACE not in os.environ:
        enter = ["unshare", "--user", "--map-root-user", "--net"]
        if (
            shutil.which("unshare")
            and subprocess.run([*enter, "true"], capture_output=True, check=False).returncode == 0
        ):
            os.execvpe(enter[0], [*enter, sys.executable, *sys.argv], {**os.environ, IN_NAMESPACE: "yes"})
        return False
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as any_socket:
        up_and_running = struct.pack("16sH14x", b"lo", 0x41)
        fcntl.ioctl(any_socket, SIOCSIFFLAGS, up_and_running)
    # In this network no outgoing connection gets a port on which a node will listen.
    with contextlib.suppress(OSError), open("/proc/sys/net/ipv4/ip_local_reserved_ports", "w") as reserved:
        reserved.write("47700-47799")
    return True


def make_local_network():
    """Adds an unconnected interface to the namespace. Returns false if that is not possible."""

    def ip(*arguments):
        return subprocess.run(["ip", *arguments], capture_output=True, check=False).returncode == 0

    return (
        IN_NAMESPACE in os.environ
        and shutil.which("ip") is not None
        and (
            ip("link", "show", "near")
            or ip("link", "add", "near", "type", "veth", "peer", "name", "far")
            and ip("address", "add", "10.9.0.1/24", "dev", "near")
        )
        and ip("link", "set", "far", "up")
        and ip("link", "set", "near", "up")
    )
