#!/usr/bin/env python3
"""Measures what each strategy of a hostile third costs the players, and draws the chart of README.md.

Each run is compared with the same network without hostile validators. Only steady play counts: the rolls
after the first two rotations of the leaders. All times are simulated, so any build gives the same figures.
"""

import argparse
import csv
import json
import math
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from dataclasses import astuple, dataclass, fields
from pathlib import Path

HERE = Path(__file__).resolve().parent
CALM = "none"
FLAGS = "--stand-in --clear --until 1s --tables 1 --seed 3 --threads 1 --json"
LATENCIES = ("5ms", "30ms..80ms")
ROLLS = 50
COLUMNS = ("time to final", "time to dice", "time per roll", "longest pause", "view timeout")
# The goals: a time to final of at most three times the calm one or 0.5 s, and a timeout below five times.
FINAL_RATIO, FINAL_FLOOR_US, TIMEOUT_RATIO = 3, 500_000, 5
COLOURS = ("#0072b2", "#e69f00", "#009e73", "#cc79a7")
# These strategies change the network, and so need a calm run of their own.
CHANGES = "--changes 1 --players 2"
NETWORKS = {
    "bad-gatherer": "--gathers-from 1",
    "misplaced-body": CHANGES,
    "early-deal": CHANGES,
    "hide-transaction": "--every 2s",
    "block-reminder": "--every 2s",
    "early-voter": "--every 2s",
}


@dataclass(frozen=True)
class Times:
    """The figures of a run. The latencies are 90th percentiles."""

    to_final_us: int
    to_dice_us: int
    per_roll_us: int
    longest_pause_us: int
    longest_timeout_us: int


# The number of validators, the strategy, and the options of the network.
Case = tuple[int, str, str]
Results = dict[Case, Times]


def strategies(program: Path) -> list[str]:
    """Returns the strategies that a validator can follow."""
    lines = subprocess.check_output([program, "strategies"], text=True).splitlines()
    return [line.split()[1] for line in lines if not re.search(r"\((by |not simulated)", line)]


def run(program: Path, case: Case) -> Times | None:
    """Runs a case. Prints its command and returns None if it fails."""
    size, strategy, network = case
    # A roll takes about four views, so the first two rotations have `size / 2` rolls.
    flags = f"--nodes {size} --rolls {ROLLS + size // 2} {FLAGS} {network}"
    if strategy != CALM:
        flags += f" --byzantine {(size - 1) // 3} --strategy {strategy}"
    command = [str(program), "run", *flags.split()]
    ended = subprocess.run(command, capture_output=True, check=False)
    play = json.loads(ended.stdout).get("steady_play") if ended.returncode == 0 else None
    if play is None:
        print(f"no measurement, and exit code {ended.returncode}, from", *command, file=sys.stderr)
        return None
    to_final, to_dice = (play["timing"][key]["p90_us"] for key in ("to_final", "to_dice"))
    per_roll = play["length_us"] // play["rolls"]
    return Times(to_final, to_dice, per_roll, play["longest_pause_us"], play["longest_timeout_us"])


def ratios(results: Results, case: Case) -> list[float]:
    """Returns the figures of a case as multiples of its calm run's."""
    calm = results[case[0], CALM, case[2]]
    return [own / usual for own, usual in zip(astuple(results[case]), astuple(calm), strict=True)]


def meets_goals(results: Results, case: Case) -> bool:
    """Returns whether the time to final and the view timeout of a case are within their goals."""
    own, calm = results[case], results[case[0], CALM, case[2]]
    is_quick = own.to_final_us <= max(FINAL_RATIO * calm.to_final_us, FINAL_FLOOR_US)
    return is_quick and own.longest_timeout_us < TIMEOUT_RATIO * calm.longest_timeout_us


def load(path: Path) -> Results:
    """Reads earlier results, if there are any."""
    rows = list(csv.reader(path.read_text(encoding="utf-8").splitlines()))[1:] if path.exists() else []
    return {(int(size), name, network): Times(*map(int, rest)) for size, name, network, *rest in rows}


def save(path: Path, results: Results) -> None:
    """Writes the results, and their chart beside them."""
    with path.open("w", encoding="utf-8", newline="") as file:
        writer = csv.writer(file, lineterminator="\n")
        writer.writerow(["validators", "strategy", "options", *(it.name for it in fields(Times))])
        writer.writerows([*case, *astuple(results[case])] for case in sorted(results))
    path.with_suffix(".svg").write_text(chart(results), encoding="utf-8")


def is_charted(case: Case) -> bool:
    """Returns whether a case is an attack on the slower links, where people notice its cost."""
    return case[1] != CALM and LATENCIES[-1] in case[2].split()


def chart(results: Results) -> str:
    """Draws a row for each strategy, the costliest first, and a logarithmic panel for each figure."""
    points = {case: ratios(results, case) for case in sorted(results) if is_charted(case)}
    names = list(dict.fromkeys(case[1] for case in sorted(points, key=lambda it: -points[it][2])))
    sizes = sorted({case[0] for case in points})
    left, top, panel, row = 150, 70, 180, 14
    width, height = left + panel * len(COLUMNS), top + row * len(names)
    parts = [f'<rect width="{width}" height="{height}" fill="white"/>']

    def text(x: float, y: int, anchor: str, words: str) -> None:
        parts.append(f'<text x="{x:.0f}" y="{y + 4}" text-anchor="{anchor}">{words}</text>')

    def dot(x: float, y: int, size: int) -> None:
        nth = sizes.index(size) % len(COLOURS)
        parts.append(f'<circle cx="{x:.0f}" cy="{y}" r="{5 - nth}" fill="{COLOURS[nth]}"/>')

    for nth, size in enumerate(sizes):
        dot(left + 20 + nth * 140, 12, size)
        text(left + 30 + nth * 140, 12, "start", f"{(size - 1) // 3} of {size} hostile")
    for nth, name in enumerate(names):
        text(left - 5, top + nth * row, "end", name)
        parts.append(f'<path d="M{left} {top + nth * row}H{width}" stroke="#eee"/>')
    for column, title in enumerate(COLUMNS):
        doublings = math.ceil(math.log2(max([8, *(it[column] for it in points.values())])))
        origin, step = left + column * panel + 20, (panel - 45) / doublings
        text(origin + step * doublings / 2, 36, "middle", title)
        for tick in range(0, doublings + 1, math.ceil(doublings / 5)):
            text(origin + tick * step, 52, "middle", f"{2**tick}&#215;")
            parts.append(f'<path d="M{origin + tick * step:.0f} 60V{height}" stroke="#ccc"/>')
        for (size, name, _), values in points.items():
            dot(origin + step * math.log2(values[column]), top + names.index(name) * row, size)
    frame = f'viewBox="0 0 {width} {height}" font-family="sans-serif" font-size="11"'
    return "\n".join([f'<svg xmlns="http://www.w3.org/2000/svg" {frame}>', *parts, "</svg>\n"])


def options() -> argparse.Namespace:
    """Parses the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path, help="a build of bitcraps-sim")
    parser.add_argument("--sizes", type=int, nargs="+", default=[4, 10, 31], help="numbers of validators")
    parser.add_argument("--latencies", nargs="+", default=LATENCIES, help="as for bitcraps-sim")
    parser.add_argument("--strategies", nargs="+", help="default: all")
    parser.add_argument("--jobs", type=int, default=1, help="runs at a time")
    parser.add_argument("--write", action="store_true", help="update cost.csv and cost.svg after each run")
    parser.add_argument("--resume", action="store_true", help="omit the runs that cost.csv has")
    parsed = parser.parse_args()
    if not parsed.program.is_file():
        parser.error(f"{parsed.program} does not exist: run `cargo build --release -p bitcraps-sim`")
    if min(parsed.sizes) < 4 or parsed.jobs < 1:
        parser.error("--sizes must be at least 4, and --jobs at least 1")
    parsed.program = parsed.program.resolve()
    known = strategies(parsed.program)
    parsed.strategies = parsed.strategies or known
    if unknown := [name for name in parsed.strategies if name not in known]:
        parser.error(f"no validator follows {unknown[0]!r}: see `bitcraps-sim strategies`")
    return parsed


def main() -> None:
    """Measures the cases, and prints a row for each."""
    given = options()
    path = HERE / "cost.csv"
    results = load(path)
    wanted = dict.fromkeys(
        (size, name, f"--latency {latency} {NETWORKS.get(strategy, '')}".strip())
        for size in given.sizes
        for latency in given.latencies
        for strategy in given.strategies
        for name in (CALM, strategy)
    )
    cases = [case for case in wanted if not (given.resume and case in results)]
    failures = 0
    print(f"{'':37}", *(f"{title:>17}" for title in COLUMNS))
    with ThreadPoolExecutor(given.jobs) as pool:
        for case, times in zip(cases, pool.map(lambda it: run(given.program, it), cases), strict=True):
            size, name, network = case
            if times is None or (name != CALM and (size, CALM, network) not in results):
                failures += 1
                continue
            results[case] = times
            cells = zip(astuple(times), ratios(results, case), strict=True)
            figures = [f"{us / 1e3:7.0f} ms {ratio:5.1f}x" for us, ratio in cells]
            verdict = [] if meets_goals(results, case) else ["above a goal"]
            print(f"{size:3} {network.split()[1]:10} {name:22}", *figures, *verdict, flush=True)
            if given.write:
                save(path, results)
    if failures:
        sys.exit(f"{failures} runs have no measurement")


if __name__ == "__main__":
    main()
