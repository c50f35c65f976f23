"""The state that rows share on one game: a restarted host, its guests, and a directory for each repetition."""

import shlex
import shutil
import tempfile
from collections.abc import Callable
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Self

from games import Game
from nodes import Node
from processes import Meter, OverLimit, Process

GUESTS = {"ben": ("--light",), "cleo": ("--light",), "dana": ()}
# How long a node must be idle, in seconds, before its start and the work for a request count as finished.
QUIET_AFTER_START = 1.5
QUIET_AFTER_REQUEST = 0.02
# The CPU seconds that a start may take outside a row, and that a node may spend on a request that was given up.
START_LIMIT = 120
ABANDONED_LIMIT = 1


@dataclass(frozen=True)
class Settings:
    program: Path
    simulator: Path | None
    cpu_limit: float
    repeats: int


class Bench:
    """One game under measurement. Nodes start when a row first needs them, on copies of the stored ones."""

    def __init__(self, settings: Settings, game: Game, scratch: Path) -> None:
        self.settings = settings
        self.game = game
        self.scratch = scratch
        self.home = self.new_directory()
        self.nodes: dict[str, Node] = {}
        # Chromium is slow to start, so the page's rows share it.
        self.browser: Process | None = None
        # Baselines that were measured on this game, in CPU seconds.
        self.baselines: dict[str, float] = {}

    def new_directory(self) -> Path:
        return Path(tempfile.mkdtemp(prefix="", dir=self.scratch))

    def start_host(self, directory: Path) -> Node:
        """Starts the host of this directory, and waits until it is idle."""
        with Meter(START_LIMIT) as meter:
            host = Node.host(self.settings.program, directory)
            meter.add(host.process)
            host.ready()
            host.process.settle(QUIET_AFTER_START)
        return host

    @property
    def host(self) -> Node:
        if "host" not in self.nodes:
            self.nodes["host"] = self.start_host(self.game.copy("host", self.home / "host"))
        return self.nodes["host"]

    def node(self, name: str) -> Node:
        """Returns the host, or one of its `GUESTS`."""
        host = self.host
        if name not in self.nodes:
            self.nodes[name] = host.guest(self.game.copy(name, self.home / name), *GUESTS[name])
            self.nodes[name].await_height(host.status("height")).process.settle(QUIET_AFTER_START)
        return self.nodes[name]

    def recover(self) -> None:
        """Keeps the work of a row that was given up out of the next row."""
        if host := self.nodes.get("host"):
            try:
                with Meter(ABANDONED_LIMIT, host.process):
                    host.process.settle(QUIET_AFTER_START)
            except OverLimit:
                self.reset()

    def reset(self) -> None:
        """Discards the running nodes, so that the next row gets the stored game again."""
        for node in self.nodes.values():
            node.process.kill()
        self.nodes.clear()
        if self.browser:
            self.browser.kill()
        shutil.rmtree(self.home)
        self.home = self.new_directory()


class Trial:
    """One repetition of a row, in a directory of its own. It ends the processes that run there."""

    def __init__(self, bench: Bench) -> None:
        self.bench = bench
        self.game = bench.game
        self.program = bench.settings.program
        self.directory = bench.new_directory()
        # What a command can name in braces. Steps add to it.
        self.values: dict[str, object] = asdict(bench.game.facts)
        self.environment: dict[str, str] = {}
        # What the last command printed.
        self.printed = ""

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        for process in list(Process.running):
            if process.files.is_relative_to(self.directory):
                process.kill()
        shutil.rmtree(self.directory)

    def meter(self, *watched: Process) -> Meter:
        return Meter(self.bench.settings.cpu_limit, *watched)

    def prepare(self, line: str) -> tuple[list[str | Path], list[Process]]:
        """Turns `PLACE: WORDS` into a command, and returns it with the nodes that work for it.

        The place is `host` or one of the `GUESTS`, which then run; `stopped`, a copy of the host that does not; `sim`,
        the simulator; or any other name, for a data directory that is empty at first.
        """
        place, _, rest = line.partition(": ")
        words = [word.format_map(self.values) for word in shlex.split(rest)]
        if place == "sim":
            assert self.bench.settings.simulator, "its rows are selected only if there is one"
            return [self.bench.settings.simulator, *words], []
        if place == "host" or place in GUESTS:
            node = self.bench.node(place)
            nodes = list({node.process, self.bench.host.process})
            for process in nodes:
                process.settle(QUIET_AFTER_REQUEST)
            return [self.program, "--data-dir", node.directory, *words], nodes
        directory = self.stopped() if place == "stopped" else self.directory / place
        return [self.program, "--data-dir", directory, *words], []

    def stopped(self) -> Path:
        directory = self.directory / "stopped"
        return directory if directory.exists() else self.game.copy("host", directory)

    def perform(self, step: "Step") -> None:
        """Performs a step that is not measured."""
        if callable(step):
            step(self)
            return
        words, nodes = self.prepare(step)
        with Meter(START_LIMIT, *nodes) as meter:
            self.printed = meter.add(Process(words, self.directory, env=self.environment)).finish().output().decode()


Step = str | Callable[[Trial], object]
