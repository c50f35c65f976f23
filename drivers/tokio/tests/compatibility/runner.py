"""Runs each tour in a process of its own, which executes this file."""

import json
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import SimpleNamespace

from namespace import IN_NAMESPACE, isolate
from product import scratch_directory
from releases import Release

RESULTS = (
    "facts",
    "interface",
    "exits",
    "responses",
    "openapi",
    "failures",
    "assertions",
    "upgrades",
    "left_out",
    "times",
)


def require_programs(binary):
    for path in binary, binary.with_name("bitcraps-sim"), binary.with_name("bitcraps-smol"):
        if not path.is_file():
            sys.exit(f"{path} does not exist: build it with `cargo test-all --no-run`")


def run_tours(releases, binary):
    """Yields each release in order with the results of its tour.

    All tours use the same ports, so they run in parallel only if each can have a network namespace.
    """
    enter = ["unshare", "--net"] if IN_NAMESPACE in os.environ else []

    def run(release):
        output = subprocess.check_output([*enter, sys.executable, __file__, release.directory, binary])
        return release, SimpleNamespace(**json.loads(output))

    with ThreadPoolExecutor(len(releases) if enter else 1) as pool:
        yield from pool.map(run, releases)


def main(directory, binary):
    if IN_NAMESPACE in os.environ:
        isolate()
    release = Release(Path(directory))
    with scratch_directory() as home:
        release.unpack(home)
        tour = release.tour()(binary, home, release.facts()["made"])
        tour.run()
    json.dump({name: getattr(tour, name) for name in RESULTS}, sys.stdout)


if __name__ == "__main__":
    main(*sys.argv[1:])
