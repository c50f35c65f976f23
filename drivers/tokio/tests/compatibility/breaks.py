"""The deliberate changes to the last release's interface, each with its upgrade step in the changelog."""

import re
import tomllib
from collections.abc import Iterator

from releases import HERE, ROOT

FILE = HERE / "breaks.toml"


def upgrade_steps() -> set[str]:
    """The bold titles of the steps under "Upgrade steps" in the changelog's newest section."""
    newest = re.split(r"^## ", (ROOT / "CHANGELOG.md").read_text(), flags=re.MULTILINE)[1]
    steps = newest.partition("\n### Upgrade steps\n")[2].partition("\n### ")[0]
    return {" ".join(title.split()) for title in re.findall(r"^\d+\. \*\*(.+?)\*\*", steps, re.MULTILINE | re.DOTALL)}


def problems(changes: list[str], is_complete: bool) -> Iterator[str]:
    """Yields the changes that are not listed, and the mistakes of the list. Only a complete check shows that a listed
    change does not occur."""
    steps, unlisted = upgrade_steps(), list(changes)
    for entry in tomllib.loads(FILE.read_text()).get("break", []):
        if entry["step"] not in steps:
            yield f"{FILE.name}: the changelog has no upgrade step {entry['step']!r}"
        for text in entry["changes"]:
            pattern = re.compile(".*".join(map(re.escape, text.split("…"))))
            if is_complete and not any(map(pattern.fullmatch, changes)):
                yield f"{FILE.name}: this change does not occur: {text}"
            unlisted = [change for change in unlisted if not pattern.fullmatch(change)]
    yield from unlisted
