#!/usr/bin/env python3
"""Measures whole simulations of 7 to 10,000 nodes, and prints the table that opens README.md.

Every run uses the newest rules of its program, and must pass. A row has the medians of its seeds, and the
CPU time of the slowest. Needs Linux, for the peak memory. The script fails unless:

* the slowest seed of the 31 validators takes at most twice their median CPU time;
* the 300 nodes have the same digest on one thread and on two;
* with a baseline, they take at most 70 % of its CPU time over all seeds, and each strategy that acts
  there acts here.
"""

import argparse
import hashlib
import json
import os
import re
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

Report = dict[str, Any]

SEEDS = (55022, *range(910001, 910020))
MAX_SLOWEST_TO_MEDIAN = 2.0
MAX_SHARE_OF_BASELINE = 0.7
README = Path(__file__).resolve().parents[1] / "README.md"
TABLE = re.compile(r"(?<=<!-- measure.py -->\n).*(?=<!-- end -->)", re.DOTALL)
HEADER = """\
| network | program | threads | seeds | blocks | rolls | CPU time | slowest seed | wall-clock time | memory |
|---|---|---|---|---|---|---|---|---|---|
"""


@dataclass(frozen=True)
class Case:
    """One row of the table. `threads` is None for a baseline, which may lack that option."""

    name: str
    program: Path
    flags: str
    threads: int | None = 1
    seeds: tuple[int, ...] = SEEDS[:5]

    def run(self, seed: int, results: Path) -> Report:
        """Returns the report of a seed, from `results` if this program has already made it."""
        flags = f"{self.flags} --seed {seed}" + (f" --threads {self.threads}" if self.threads else "")
        name = hashlib.sha256(self.program.read_bytes() + flags.encode()).hexdigest()[:16]
        path = results / f"{name}.json"
        if not path.exists():
            command = [str(self.program), "run", *flags.split()]
            print(*command, file=sys.stderr)
            ended = subprocess.run([*command, "--json"], stdout=subprocess.PIPE, check=False)
            if ended.returncode != 0:
                sys.exit(f"exit code {ended.returncode} from {' '.join(command)}")
            path.write_bytes(ended.stdout)
        report: Report = json.loads(path.read_bytes())
        return report


def median(reports: list[Report], key: str) -> float:
    """Returns the median of a number in the reports."""
    return statistics.median(float(report[key]) for report in reports)


def millions(cost: float, unit: str) -> str:
    """Formats microseconds or bytes."""
    return f"{cost / 1e6:,.{1 if cost < 10e6 else 0}f} {unit}"


def slowest(reports: list[Report]) -> Report:
    """Returns the report with the most CPU time."""
    return max(reports, key=lambda report: report["cpu_us"])


def row(case: Case, reports: list[Report], baseline: list[Report]) -> str:
    """Returns a row, with its costs as a share of the baseline's if there is one."""

    def cost(key: str, unit: str) -> str:
        share = f" ({100 * median(reports, key) / median(baseline, key):.0f} %)" if baseline else ""
        return millions(median(reports, key), unit) + share

    version = subprocess.check_output([case.program, "--version"], text=True).split()[1]
    blocks = statistics.median(report["tally"]["height"] for report in reports)
    cells = [case.name, version, str(case.threads or 1), str(len(reports))]
    cells += [f"{blocks:.0f}", f"{median(reports, 'settled_rolls'):.0f}"]
    cells += [cost("cpu_us", "s"), millions(slowest(reports)["cpu_us"], "s")]
    cells += [cost("real_us", "s"), cost("peak_memory_bytes", "MB")]
    return f"| {' | '.join(cells)} |\n"


def check_spread(reports: list[Report]) -> Iterator[str]:
    """Yields an error if the slowest seed takes too much longer than the median."""
    worst = slowest(reports)
    ratio = worst["cpu_us"] / median(reports, "cpu_us")
    if ratio > MAX_SLOWEST_TO_MEDIAN:
        seed, limit = worst["config"]["seed"], MAX_SLOWEST_TO_MEDIAN
        yield f"seed {seed} of the 31 validators takes {ratio:.2f} times the median; the limit is {limit:g}"


def check_threads(single: list[Report], parallel: list[Report]) -> Iterator[str]:
    """Yields an error for each run that depends on the number of threads."""
    for one, two in zip(single, parallel, strict=True):
        if one["digest"] != two["digest"]:
            yield f"seed {one['config']['seed']} has another digest on two threads"


def check_baseline(reports: list[Report], baseline: list[Report]) -> Iterator[str]:
    """Yields errors if the 300 nodes save too little CPU time, or test less than the baseline."""
    share = sum(report["cpu_us"] for report in reports) / sum(report["cpu_us"] for report in baseline)
    if share > MAX_SHARE_OF_BASELINE:
        yield f"the 300 nodes take {share:.1%} of the baseline's CPU time; the limit is {MAX_SHARE_OF_BASELINE:.0%}"
    for before, after in zip(baseline, reports, strict=True):
        if idle := sorted(before["followed"].keys() - after["followed"].keys()):
            seed = after["config"]["seed"]
            yield f"with seed {seed}, these strategies act only in the baseline: {', '.join(idle)}"


def machine(jobs: int) -> str:
    """Describes the conditions of the measurement."""
    model = re.search(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())
    name = model[1] if model else os.uname().machine
    sharing = f" Runs on one thread were measured {jobs} at a time." if jobs > 1 else ""
    return f"\nMeasured on {os.cpu_count()} cores of this processor: {name}.{sharing}\n"


def options() -> argparse.Namespace:
    """Parses the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path, help="a release build of bitcraps-sim")
    parser.add_argument("--baseline", type=Path, help="an earlier build to compare it with")
    parser.add_argument("--jobs", type=int, default=1, help="runs on one thread to measure at a time")
    parser.add_argument("--results", type=Path, help="directory that keeps the reports, to resume from")
    parser.add_argument("--write", action="store_true", help="replace the table in README.md")
    parsed = parser.parse_args()
    for program in filter(None, [parsed.program, parsed.baseline]):
        if not program.is_file():
            parser.error(f"{program} does not exist: run `cargo build --release -p bitcraps-sim`")
    return parsed


def measure(cases: list[Case], jobs: int, results: Path) -> dict[Case, list[Report]]:
    """Runs all cases. Those with several threads have the machine to themselves."""
    results.mkdir(parents=True, exist_ok=True)
    single = [(case, seed) for case in reversed(cases) if (case.threads or 1) == 1 for seed in case.seeds]
    with ThreadPoolExecutor(jobs) as pool:
        list(pool.map(lambda it: it[0].run(it[1], results), single))
    return {case: [case.run(seed, results) for seed in case.seeds] for case in cases}


def main() -> None:
    """Measures, prints the table, and checks the targets."""
    given = options()
    program = given.program.resolve()
    usual = Case("1 validator, 6 light nodes", program, "--nodes 1 --players 6 --light 6 --rolls 100")
    hostile = Case("31 validators, 10 hostile", program, "--nodes 31 --byzantine 10", seeds=SEEDS)
    hundreds = Case("300 nodes", program, "--nodes 100 --byzantine 33 --players 200 --light 100")
    parallel = replace(hundreds, threads=2)
    earlier = [replace(hundreds, program=given.baseline.resolve(), threads=None)] if given.baseline else []
    flags = "--nodes 128 --byzantine 42 --players 9872 --light 9672 --rolls 100"
    large = [hundreds, parallel, Case("10,000 nodes", program, flags, seeds=SEEDS[:1])]
    with tempfile.TemporaryDirectory() as scratch:
        reports = measure([usual, hostile, *earlier, *large], given.jobs, given.results or Path(scratch))

    baseline = reports[earlier[0]] if earlier else []
    rows = (row(case, of_case, baseline if case in large else []) for case, of_case in reports.items())
    table = HEADER + "".join(rows) + machine(given.jobs)
    print(table)
    errors = [*check_spread(reports[hostile]), *check_threads(reports[hundreds], reports[parallel])]
    if baseline:
        errors += check_baseline(reports[hundreds], baseline)
    if errors:
        sys.exit("\n".join(errors))
    if given.write:
        README.write_text(TABLE.sub(lambda _: table, README.read_text(encoding="utf-8")), encoding="utf-8")


if __name__ == "__main__":
    main()
