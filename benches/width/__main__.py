"""Is everything as fast as it should be, also in an old game? Times every command, API read and page load on a small
and a large game after a restart, each beside a baseline from the same run.

Exits with 1 if a row misses its bound or fails, or a feature has no row, and with 2 if the run cannot start. Needs
Linux, git, curl, jq, openssl and sha256sum. The page's rows need Chromium, Node.js, and `npm ci` in drivers/web.
"""

import argparse
import http.client
import json
import re
import signal
import sys
import tempfile
from pathlib import Path

import api_rows
import catch_up
import command_rows
import inventory
import page_rows
import simulator_rows
import storage_rows
from bench import Bench, Settings
from games import LARGE, SMALL, load_or_build
from processes import BenchError, OverLimit, Process
from report import Report, Result, as_json, as_markdown, number, over
from rows import measure

# Rows that add blocks, members or connections follow those that measure the game as it was stored.
ROWS = [
    *command_rows.WITHOUT_GAME,
    *api_rows.ROWS,
    *command_rows.READS,
    *storage_rows.STARTS,
    *storage_rows.FILES,
    *storage_rows.JOINS,
    *page_rows.ROWS,
    *command_rows.WRITES,
    *command_rows.WITH_GUESTS,
    storage_rows.STOP,
]
FAILURES = (BenchError, OverLimit, OSError, http.client.HTTPException)


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python3 benches/width", description=__doc__)
    parser.add_argument("program", type=Path, help="the path of bitcraps")
    parser.add_argument("--simulator", type=Path, metavar="PATH", help="the path of bitcraps-sim, for its rows")
    parser.add_argument("--games", type=Path, metavar="DIR", help="keep the games here, and reuse those that exist")
    parser.add_argument("--only", type=re.compile, metavar="REGEX", help="run the rows whose names match")
    parser.add_argument("--skip", type=re.compile, metavar="REGEX", help="do not run the rows whose names match")
    parser.add_argument("--size", choices=[SMALL.name, LARGE.name], help="use only this game")
    parser.add_argument("--repeats", type=int, default=3, metavar="N", help="best of N for cheap rows (3)")
    parser.add_argument("--cpu-limit", type=float, default=10, metavar="SECONDS", help="cut a row off after this (10)")
    parser.add_argument("--list", action="store_true", help="print the names of the selected rows, and stop")
    parser.add_argument("--json", action="store_true", help="print JSON instead of Markdown")
    options = parser.parse_args()
    if options.repeats < 1 or options.cpu_limit <= 0:
        parser.error("--repeats and --cpu-limit must be positive")
    return options


def main() -> int:
    options = parse()
    simulator = options.simulator and options.simulator.resolve()
    settings = Settings(options.program.resolve(), simulator, options.cpu_limit, options.repeats)
    all_rows = [*ROWS, *(simulator_rows.ROWS if simulator else [])]

    def is_selected(name: str) -> bool:
        return bool(not options.only or options.only.search(name)) and not (options.skip and options.skip.search(name))

    rows = [row for row in all_rows if is_selected(row.name)]
    has_catch_up = is_selected(catch_up.NAME) and options.size != SMALL.name
    if not rows and not has_catch_up:
        raise BenchError("no row is selected: see --list")
    if options.list:
        print("\n".join([row.name for row in rows] + [catch_up.NAME] * has_catch_up))
        return 0

    report = Report(results=[Result(row) for row in rows])
    with tempfile.TemporaryDirectory(prefix="width-") as directory:
        scratch = Path(directory)
        try:
            if not options.only:
                progress("looking for features without a row")
                report.problems += inventory.gaps(settings, (row.subject for row in all_rows), scratch)
            grows = has_catch_up or any(row.grows for row in rows)
            sizes = [size for size in (SMALL, LARGE) if options.size in (None, size.name)]
            for size in sizes if grows else sizes[:1]:
                progress(f"preparing the {size.name} game")
                report.games.append(
                    load_or_build(settings.program, size, (options.games or scratch).resolve(), scratch)
                )
            for game in report.games:
                game.await_age()
                results = [result for result in report.results if result.row.grows or game is report.games[0]]
                run(Bench(settings, game, scratch), results, has_catch_up and game.name == LARGE.name, report)
        finally:
            for process in list(Process.running):
                process.kill()
        print(json.dumps(as_json(report), indent=1) if options.json else as_markdown(report, not options.only))
    return 0 if report.passes else 1


def run(bench: Bench, results: list[Result], with_catch_up: bool, report: Report) -> None:
    name = bench.game.name
    for count, result in enumerate(results, 1):
        try:
            figure = result.figures[name] = measure(result.row, bench)
            outcome = f"{over(figure)}{number(figure.cpu * 1000)} ms, ratio {number(figure.ratio)}"
        except FAILURES as error:
            outcome = result.error = f"{name} game: {error}"
            bench.reset()
        progress(f"{name} {count}/{len(results)} {result.row.name}: {outcome}")
    if with_catch_up:
        progress(f"{name} {catch_up.NAME}")
        try:
            report.catch_up = catch_up.measure(bench)
        except FAILURES as error:
            report.problems.append(f"{catch_up.NAME}: {error}")
    bench.reset()


def progress(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        sys.exit(main())
    except FAILURES as failure:
        progress(f"error: {failure}")
        sys.exit(2)
    except KeyboardInterrupt:
        sys.exit(128 + signal.SIGINT)
