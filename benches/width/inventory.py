"""Checks that every command and GET route has a row, or a reason to have none."""

import json
import re
from collections.abc import Iterable, Iterator
from pathlib import Path

from bench import Settings
from processes import Process

OPENAPI = Path(__file__).resolve().parents[2] / "drivers/host/src/api/openapi.json"

LEFT_OUT = {
    "nearby": "It searches the local network and Bluetooth, and the benchmark stays on loopback.",
    "gateway": "It knows no game, and has [a benchmark](../README.md#pages-and-gateways) of its own.",
    "game return": "It needs a code from a page that has lost its key, and then reads one small file.",
    "network approve": "It starts a change of validators, which has [a benchmark](../README.md#validator-changes).",
    "network confirm": "It starts a change of validators, which has [a benchmark](../README.md#validator-changes).",
    "network endorse": "It needs a second validator, which a hosted game does not have.",
}


def gaps(settings: Settings, subjects: Iterable[str], scratch: Path) -> list[str]:
    """Returns a sentence for each feature without a row, and for each needless entry of `LEFT_OUT`."""
    features = {*commands(settings.program, [], scratch), *routes()}
    if settings.simulator:
        features |= {f"sim {name}" for name in commands(settings.simulator, [], scratch)}
    unmeasured = features - set(subjects)
    return [
        *(f"`{name}` has no row: add one, or a reason to LEFT_OUT." for name in sorted(unmeasured - LEFT_OUT.keys())),
        *(f"`{name}` has a row or is gone: remove it from LEFT_OUT." for name in sorted(LEFT_OUT.keys() - unmeasured)),
    ]


def commands(program: Path, path: list[str], scratch: Path) -> Iterator[str]:
    """Yields the commands below `path` that have no subcommands, such as `hand export`."""
    printed = Process([program, *path, "--help"], scratch).finish().output().decode()
    # The section ends at the next line without indentation.
    section = re.search(r"^Commands:\n((?: .*\n|\n)*)", printed, re.MULTILINE)
    names = re.findall(r"^  ([a-z][\w-]*)", section[1], re.MULTILINE) if section else []
    if not names:
        yield " ".join(path)
    for name in names:
        if name != "help":
            yield from commands(program, [*path, name], scratch)


def routes() -> Iterator[str]:
    for path, methods in json.loads(OPENAPI.read_text())["paths"].items():
        if "get" in methods:
            yield f"GET {path}"
