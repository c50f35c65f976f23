"""What a row is, and how it is measured and judged."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from bench import Bench, Step, Trial
from processes import Cost, OverLimit

# A row may cost this many times its baseline, unless it has a `Reason`.
TARGET = 3.0
# The bytes that a read of the whole chain may read for each byte of the journal.
READ_TARGET = 3.0
# A measurement that costs more CPU seconds than this is not repeated.
CHEAP = 0.3


@dataclass(frozen=True, order=True)
class Sample:
    cost: Cost
    output: bytes = b""


@dataclass(frozen=True)
class Baseline:
    """A yardstick for rows, in CPU seconds. It can depend on the row's output."""

    name: str
    measure: Callable[[Bench, bytes], float]

    def __add__(self, other: "Baseline") -> "Baseline":
        return Baseline(
            f"{self.name} + {other.name}",
            lambda bench, output: self.measure(bench, output) + other.measure(bench, output),
        )

    def times(self, count: int) -> "Baseline":
        return Baseline(f"{count} × {self.name}", lambda bench, output: count * self.measure(bench, output))


@dataclass(frozen=True)
class Reason:
    """Why a row costs more than `TARGET` times its baseline, and the ratio that it must stay under instead."""

    bound: float
    text: str


@dataclass(frozen=True)
class Row:
    """One thing that a user does. Its name starts with the command or route, and a comma precedes any details."""

    name: str
    measure: Callable[[Trial], Sample]
    baseline: Baseline
    reason: Reason | None = None
    before: Sequence[Step] = ()
    after: Sequence[Step] = ()
    # Whether only the first time counts, because it fills a cache or cannot be undone.
    once: bool = False
    # Whether it leaves the running game unfit for other rows.
    spoils: bool = False
    # Whether the game's length can matter. If not, the row runs with only one game.
    grows: bool = True
    reads_chain: bool = False

    @property
    def subject(self) -> str:
        return self.name.partition(",")[0]

    @property
    def bound(self) -> float:
        return self.reason.bound if self.reason else TARGET


@dataclass(frozen=True)
class Figure:
    """A row's result on one game. If it was cut off at the CPU limit, its cost is a lower bound."""

    cpu: float
    baseline: float
    is_cut_off: bool
    read_per_journal_byte: float | None

    @property
    def ratio(self) -> float:
        return self.cpu / self.baseline


def measure(row: Row, bench: Bench) -> Figure:
    """Measures a row and its baseline on one game."""
    figure = attempt(row, bench)
    if figure.ratio <= row.bound or figure.cpu > CHEAP or row.once or row.spoils:
        return figure
    # The machine's load may have changed since the baseline was measured, so a miss must repeat beside a new one.
    bench.baselines = {name: cost for name, cost in bench.baselines.items() if cost > CHEAP / 3}
    return min(figure, attempt(row, bench), key=lambda figure: figure.ratio)


def attempt(row: Row, bench: Bench) -> Figure:
    try:
        sample, is_cut_off = best(row, bench), False
    except OverLimit as over:
        sample, is_cut_off = Sample(over.cost), True
        bench.recover()
    finally:
        if row.spoils:
            bench.reset()
    read = sample.cost.read / bench.game.journal_bytes() if row.reads_chain else None
    return Figure(sample.cost.cpu, row.baseline.measure(bench, sample.output), is_cut_off, read)


def best(row: Row, bench: Bench) -> Sample:
    """Returns the cheapest of a row's repetitions."""
    samples = []
    for _ in range(1 if row.once or row.spoils else bench.settings.repeats):
        with Trial(bench) as trial:
            for step in row.before:
                trial.perform(step)
            samples.append(row.measure(trial))
            for step in row.after:
                trial.perform(step)
        if samples[-1].cost.cpu > CHEAP:
            break
    return min(samples)
