"""Child processes and what they cost: CPU time and bytes read. Needs Linux.

A process gets an environment of the benchmark's own, so no setting of the user reaches it.
"""

import os
import re
import select
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, ClassVar, Self, TypeVar

T = TypeVar("T")

# The longest wait for anything, in seconds of wall-clock time.
TIMEOUT = 300
# The share of a core below which a process counts as idle.
IDLE_SHARE = 0.02


class BenchError(Exception):
    """Something could not be set up or measured."""


@dataclass(frozen=True, order=True)
class Cost:
    """CPU time in seconds, and the bytes that were read from files."""

    cpu: float = 0.0
    read: int = 0

    def __add__(self, other: "Cost") -> "Cost":
        return Cost(self.cpu + other.cpu, self.read + other.read)

    def __sub__(self, other: "Cost") -> "Cost":
        return Cost(self.cpu - other.cpu, self.read - other.read)


class OverLimit(Exception):
    """A measurement has used up its CPU time."""

    def __init__(self, cost: Cost) -> None:
        super().__init__(f"stopped after {cost.cpu:.1f} CPU seconds")
        self.cost = cost


class Process:
    """A child process whose output goes to files in `home`."""

    running: ClassVar[set["Process"]] = set()

    def __init__(self, words: Sequence[str | Path], home: Path, text: str = "", **options: Any) -> None:
        """Starts the program with `text` as its input. The options are those of `Popen`."""
        self.name = " ".join(map(str, words))
        self.final: Cost | None = None
        self.files = Path(tempfile.mkdtemp(prefix="process-", dir=home))
        (self.files / "in").write_text(text)
        # Without a PATH, the program starts no browser and does not ask the desktop to stay awake.
        environment = {"HOME": str(home), "TMPDIR": str(home), "PATH": str(self.files), "BITCRAPS_LAN": "off"}
        environment |= {"LC_ALL": "C.UTF-8", "TERM": "xterm-256color", **options.pop("env", {})}
        with (
            open(self.files / "in") as stdin,
            open(self.files / "out", "w") as stdout,
            open(self.files / "err", "w") as stderr,
        ):
            options = {"stdin": stdin, "stdout": stdout, "stderr": stderr, **options}
            self.popen = subprocess.Popen(words, cwd=home, env=environment, start_new_session=True, **options)
        Process.running.add(self)

    def cost(self) -> Cost:
        """Returns the cost so far. That of its own children is added when it ends."""
        if self.final is not None:
            return self.final
        return Cost(cpu_time(self.popen.pid), self._bytes_read())

    def output(self) -> bytes:
        return (self.files / "out").read_bytes()

    def failure(self, what: str) -> BenchError:
        printed = (self.files / "err").read_bytes() or self.output()
        return BenchError(f"`{self.name[:200]}` {what}: {printed.decode(errors='replace').strip()[-400:]}")

    def await_line(self, pattern: str) -> str:
        """Returns the first whole line of the output that matches, once it is there."""

        def find() -> str | None:
            has_ended = self.has_ended()
            if found := re.search(f"^(.*(?:{pattern}).*)\n", self.output().decode(errors="replace"), re.MULTILINE):
                return found[1]
            if has_ended:
                raise self.failure(f"ended without printing {pattern}")
            return None

        return until(find, f"{pattern} from `{self.name[:200]}`")

    def has_ended(self, within: float = 0) -> bool:
        if self.final is not None:
            return True
        descriptor = os.pidfd_open(self.popen.pid)
        try:
            return bool(select.select([descriptor], [], [], within)[0])
        finally:
            os.close(descriptor)

    def finish(self, codes: Sequence[int] = (0,)) -> Self:
        """Waits for the end, which must have one of these exit codes."""
        if not self.has_ended(TIMEOUT):
            raise self.failure(f"did not end within {TIMEOUT} s")
        self._reap()
        if self.popen.returncode not in codes:
            raise self.failure(f"exited with {self.popen.returncode}")
        return self

    def interrupt(self) -> Self:
        """Ends the process as Ctrl-C does."""
        os.kill(self.popen.pid, signal.SIGINT)
        return self.finish((0, -signal.SIGINT, 128 + signal.SIGINT))

    def kill(self) -> None:
        if self.final is None:
            os.killpg(self.popen.pid, signal.SIGKILL)
            self.has_ended(TIMEOUT)
            self._reap()

    def settle(self, seconds: float) -> None:
        """Waits until the process has been idle for this long."""

        def is_idle() -> bool:
            before = self.cost().cpu
            time.sleep(seconds)
            return self.cost().cpu - before < IDLE_SHARE * seconds and not self._is_runnable()

        until(is_idle, f"`{self.name[:200]}` to become idle")

    def _is_runnable(self) -> bool:
        """Whether a thread waits for a core or the disk. On a busy machine it can do so without using CPU time."""
        return any(stat_fields(task)[:1] in (["R"], ["D"]) for task in Path(f"/proc/{self.popen.pid}/task").glob("*"))

    def _bytes_read(self) -> int:
        try:
            return int(Path(f"/proc/{self.popen.pid}/io").read_text().split()[1])
        except PermissionError:
            # Once a process has ended, only root may read this.
            return 0

    def _reap(self) -> None:
        if self.final is not None:
            return
        # `Meter` must not find the process gone before its cost is known.
        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGALRM])
        try:
            read = self._bytes_read()
            _, status, usage = os.wait4(self.popen.pid, 0)
            self.popen.returncode = os.waitstatus_to_exitcode(status)
            self.final = Cost(usage.ru_utime + usage.ru_stime, read)
            Process.running.discard(self)
        finally:
            signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGALRM])


class Meter:
    """Adds up the cost of some running processes, and of those that are added in its `with` block.

    Once that exceeds `limit` CPU seconds, it raises `OverLimit` wherever the block is waiting. If the block
    fails, the processes that it started are killed.
    """

    CHECK_INTERVAL = 0.25

    def __init__(self, limit: float, *watched: Process) -> None:
        self.limit = limit
        self.others = set(Process.running)
        self.starts = {process: process.cost() for process in watched}

    def add(self, process: Process) -> Process:
        """Counts the whole cost of a new process."""
        self.starts[process] = Cost()
        return process

    def cost(self) -> Cost:
        return sum((process.cost() - start for process, start in self.starts.items()), Cost())

    def __enter__(self) -> Self:
        signal.signal(signal.SIGALRM, self._check)
        signal.setitimer(signal.ITIMER_REAL, self.CHECK_INTERVAL, self.CHECK_INTERVAL)
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        signal.setitimer(signal.ITIMER_REAL, 0)
        if kind is not None:
            for process in Process.running - self.others:
                process.kill()

    def _check(self, *_: object) -> None:
        if (cost := self.cost()).cpu > self.limit:
            signal.setitimer(signal.ITIMER_REAL, 0)
            raise OverLimit(cost)


def until(probe: Callable[[], T | None], what: str) -> T:
    """Repeats `probe` until it returns something true, and returns that."""
    deadline, pause = time.monotonic() + TIMEOUT, 0.005
    while not (found := probe()):
        if time.monotonic() > deadline:
            raise BenchError(f"waited {TIMEOUT} s for {what}")
        time.sleep(pause)
        pause = min(pause * 1.2, 0.1)
    return found


def cpu_time(pid: int) -> float:
    # The id that clock_getcpuclockid(3) returns. Unlike /proc, this clock is finer than 10 ms.
    return time.clock_gettime(~pid << 3 | 2)


def stat_fields(directory: Path) -> list[str]:
    """Returns the fields of a task's `stat` from its state on, or none if it has ended."""
    try:
        return (directory / "stat").read_text().rpartition(") ")[2].split()
    except OSError:
        return []


def tool(name: str) -> str:
    """Returns the path of a program on the user's PATH."""
    if path := shutil.which(name):
        return path
    raise BenchError(f"{name} is not on the PATH: install it")
