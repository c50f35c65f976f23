"""The ways to measure something. Each function returns a row's `measure`."""

import fcntl
import os
import pty
import select
import struct
import termios
import time
from collections.abc import Callable, Sequence

from bench import QUIET_AFTER_REQUEST, QUIET_AFTER_START, Trial
from nodes import Connection, Node
from processes import Cost, Meter, Process, until
from rows import CHEAP, Sample

Action = Callable[[Trial], Sample]

# An idle network makes one block in this many seconds, so every such period has the same work.
IDLE_SECONDS = 10
# The most requests of which the mean is taken.
BATCH = 20


def command(line: str, codes: Sequence[int] = (0,), text: str = "") -> Action:
    """A command to its end, with `text` as its input. See `Trial.prepare` for the line."""

    def measure(trial: Trial) -> Sample:
        words, nodes = trial.prepare(line)
        with trial.meter(*nodes) as meter:
            process = Process(words, trial.directory, text.format_map(trial.values), env=trial.environment)
            meter.add(process).finish(codes)
            if process.popen.returncode and not process.output():
                raise process.failure("gave no result")
            return Sample(settled(meter, nodes), process.output())

    return measure


def follower(line: str, pattern: str) -> Action:
    """A command that runs until Ctrl-C, up to a line that matches."""

    def measure(trial: Trial) -> Sample:
        words, nodes = trial.prepare(line)
        with trial.meter(*nodes) as meter:
            process = meter.add(Process(words, trial.directory))
            process.await_line(pattern)
            return Sample(settled(meter, [process, *nodes]))

    return measure


def requests(send: Callable[[Connection, Trial], bytes], batch: int = 1) -> Action:
    """The host's cost for what `send` requests, as the mean of up to `batch` times. The client is not counted."""

    def measure(trial: Trial) -> Sample:
        host = trial.bench.host
        host.process.settle(QUIET_AFTER_REQUEST)
        with trial.meter(host.process) as meter:
            with Connection(host.directory) as connection:
                count = 0
                while count == 0 or (count < batch and meter.cost().cpu < CHEAP / 3):
                    output = send(connection, trial)
                    count += 1
            total = settled(meter, [host.process])
        return Sample(Cost(total.cpu / count, total.read // count), output)

    return measure


def get(path: str, batch: int = BATCH, status: int = 200) -> Action:
    return requests(
        lambda connection, trial: connection.open(path.format_map(trial.values), None, status).read(), batch
    )


def events(after: Callable[[Trial], int]) -> Action:
    """The event stream from a height to the stored game's end."""
    return requests(lambda connection, trial: connection.events(after(trial), trial.game.facts.height))


def start(begin: Callable[[Trial], Node], until_idle: bool, with_host: bool = False) -> Action:
    """A node's start, up to its first output or until the work that follows is done."""

    def measure(trial: Trial) -> Sample:
        others = [trial.bench.host.process] if with_host else []
        with trial.meter(*others) as meter:
            node = begin(trial)
            meter.add(node.process)
            node.ready()
            if until_idle:
                node.process.settle(QUIET_AFTER_START)
            return Sample(settled(meter, others))

    return measure


def stop_host(trial: Trial) -> Sample:
    host = trial.bench.host
    with trial.meter(host.process) as meter:
        host.process.interrupt()
        return Sample(meter.cost())


def idle_host(trial: Trial) -> Sample:
    with trial.meter(trial.bench.host.process) as meter:
        time.sleep(IDLE_SECONDS)
        return Sample(meter.cost())


def screen(line: str, title: bytes, is_idle: bool) -> Action:
    """A command on a terminal of 120 by 40: up to the screen with this title, or while nothing happens after that."""

    def measure(trial: Trial) -> Sample:
        words, nodes = trial.prepare(line)
        terminal, device = pty.openpty()
        try:
            fcntl.ioctl(device, termios.TIOCSWINSZ, struct.pack("HHHH", 40, 120, 0, 0))
            with trial.meter(*nodes) as meter:
                process = meter.add(Process(words, trial.directory, stdin=device, stdout=device))
                until(lambda: title in read_terminal(terminal, process, 0.05), f"the screen of `{line}`")
                if not is_idle:
                    return Sample(meter.cost())
                read_terminal(terminal, process, QUIET_AFTER_START)
                before = meter.cost()
                read_terminal(terminal, process, IDLE_SECONDS)
                return Sample(meter.cost() - before)
        finally:
            os.close(terminal)
            os.close(device)

    return measure


def read_terminal(terminal: int, process: Process, seconds: float) -> bytes:
    shown, end = b"", time.monotonic() + seconds
    while (left := end - time.monotonic()) > 0:
        if select.select([terminal], [], [], left)[0]:
            shown += os.read(terminal, 65536)
    if process.has_ended():
        raise process.failure("ended by itself")
    return shown


def settled(meter: Meter, processes: Sequence[Process]) -> Cost:
    """Returns the cost with the work that follows a response."""
    for process in processes:
        process.settle(QUIET_AFTER_REQUEST)
    return meter.cost()
