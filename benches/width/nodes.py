"""Running nodes on loopback, and a client of their API."""

import http.client
import json
import socket
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Self

from processes import TIMEOUT, BenchError, Process, until

# No timer of a table fires, so only the benchmark rolls.
RULES = {"window_ms": 0, "shooter_ms": 3_600_000}
HOST_OPTIONS = ("--as", "anna", "--players", "32", "--listen", "127.0.0.1:0", "--web", "127.0.0.1:0")


class Connection(http.client.HTTPConnection):
    """A connection to the API socket of a data directory."""

    def __init__(self, directory: Path) -> None:
        super().__init__("localhost")
        self.directory = directory

    def connect(self) -> None:
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.settimeout(TIMEOUT)
        self.sock.connect(str(self.directory / "api.sock"))

    def open(self, path: str, body: object = None, status: int = 200) -> http.client.HTTPResponse:
        """Sends a GET, or a POST if there is a body. The response must have this status."""
        if body is None:
            self.request("GET", path)
        else:
            self.request("POST", path, json.dumps(body), {"Content-Type": "application/json"})
        response = self.getresponse()
        if response.status != status:
            raise BenchError(f"{path} {body or ''} gave {response.status}: {response.read().decode()[:300]}")
        return response

    def pages(self, path: str, first: int) -> Iterator[bytes]:
        """Yields every page of a list, from the position `first`."""
        position: int | None = first
        while position is not None:
            page = self.open(f"{path}?from={position}").read()
            position = json.loads(page)["next"]
            yield page

    def events(self, after: int, last: int) -> bytes:
        """Reads the event stream from one height to another."""
        lines = []
        for line in self.open(f"/v1/events?after={after}"):
            lines.append(line)
            if b'"finalized"' in line and json.loads(line)["height"] >= last:
                return b"".join(lines)
        raise BenchError(f"the events ended before block {last}")

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Node:
    """A process of `host`, `join`, `node` or `relay`."""

    def __init__(self, program: Path, directory: Path, *words: str) -> None:
        self.program = program
        self.directory = directory
        self.process = Process([program, "--data-dir", directory, "--json", *words], directory.parent)

    @classmethod
    def host(cls, program: Path, directory: Path, *words: str) -> "Node":
        return cls(program, directory, "host", *HOST_OPTIONS, *words)

    def ready(self) -> Any:
        """Waits until the node has started, and returns what it prints then."""
        return json.loads(self.process.await_line('"ready":true|"hosting":'))

    def guest(self, directory: Path, *words: str) -> "Node":
        """Starts a guest of this host. It joins under its directory's name, unless it has before."""
        hosting = self.ready()
        # A stored address is from an earlier run, and may now be another program's.
        links = ("--listen", "off", "--exchange", "off", "--peers", hosting["hints"][0])
        if directory.exists():
            return Node(self.program, directory, "node", *links, *words)
        return Node(self.program, directory, "join", hosting["link"], "--name", directory.name, *links, *words)

    def await_height(self, height: int) -> "Node":
        """Waits until the node is current, and has this block."""

        def is_current() -> bool:
            status = self.ask("/v1/status?stale")
            return bool(status["peers"] and status["height"] >= height and not status.get("stale"))

        self.ready()
        until(is_current, f"{self.directory.name} to reach block {height}")
        return self

    def ask(self, path: str, body: object = None) -> Any:
        with Connection(self.directory) as connection:
            return json.load(connection.open(path, body))

    def submit(self, operation: str, **fields: object) -> Any:
        """Submits an operation, and waits until it is final."""
        return self.ask("/v1/transactions", {"operation": {"type": operation, **fields}, "wait": True})

    def run(self, *words: str) -> None:
        Process([self.program, "--data-dir", self.directory, *words], self.directory.parent).finish()

    def status(self, key: str) -> Any:
        return self.ask("/v1/status")[key]

    def game(self) -> Any:
        """Returns the game that this node hosts."""
        return self.ask(f"/v1/games/{self.status('peer')}")

    def open_table(self, name: str) -> int:
        return int(self.submit("open_table", name=name, bank=100_000, rules=RULES)["table"])
