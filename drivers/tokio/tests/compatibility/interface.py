"""The interfaces of a build: flags, exit codes, JSON keys, the OpenAPI document, and values such as metrics' names."""

import json
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Self

import openapi
from cli import cli_breaks
from facts import differences
from shapes import Shapes


@dataclass
class Interface:
    """What the help and the tours have shown. `exits` and `values` have an entry for each tour, by its release."""

    cli: list[str]
    shapes: Shapes = field(default_factory=Shapes)
    exits: dict[str, dict[str, int]] = field(default_factory=dict)
    values: dict[str, Any] = field(default_factory=dict)
    openapi: Any = None

    def add(self, version: str, tour: Any) -> None:
        self.exits[version], self.values[version] = tour.exits, tour.interface
        self.openapi = tour.openapi or self.openapi
        for name, text in tour.responses:
            self.shapes.add(name, json.loads(text))

    @classmethod
    def read(cls, directory: Path) -> Self:
        def lines(name: str) -> list[str]:
            return (directory / name).read_text().splitlines()

        interface = cls(lines("cli.txt"), Shapes(lines("json.txt")))
        for version, code, call in (line.split(" ", 2) for line in lines("exits.txt")):
            interface.exits.setdefault(version, {})[call] = int(code)
        interface.values = json.loads((directory / "values.json").read_text())
        interface.openapi = json.loads((directory / "openapi.json").read_text())
        return interface

    def write(self, directory: Path) -> None:
        exits = [f"{version} {code} {call}" for version, calls in self.exits.items() for call, code in calls.items()]
        directory.mkdir(exist_ok=True)
        for name, lines in {
            "cli.txt": self.cli,
            "json.txt": self.shapes.lines(),
            "exits.txt": sorted(exits),
            "values.json": [json.dumps(self.values, indent=1, sort_keys=True)],
            "openapi.json": [json.dumps(self.openapi, separators=(",", ":"))],
        }.items():
            (directory / name).write_text("".join(f"{line}\n" for line in lines))

    def changes(self, new: Self, has_all_responses: bool) -> list[str]:
        """Returns what `new` has removed or changed, as far as its tours show. Additions are not changes."""
        found = [f"command line: {line}" for line in cli_breaks(self.cli, new.cli)]
        found += (f"JSON: {line}" for line in self.shapes.lost(new.shapes, has_all_responses))
        for version in new.exits:
            found += differences(self.exits[version], new.exits[version], f"exit code or status: {version}")
            found += differences(self.values[version], new.values[version], f"value: {version}")
        if new.openapi:
            found += (f"OpenAPI: {line}" for line in openapi.lost(self.openapi, new.openapi))
        return found
