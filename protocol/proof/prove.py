"""Checks the proof, and that it is neither vacuous nor out of date. See `docs/proof.md`."""

import re
import sys
from collections.abc import Iterator
from pathlib import Path

import arithmetic
import invariant
import theorems
from interpreter import VOTES, World
from model import AXIOMS, W
from notation import RULES, Claim, Formula
from runs import ATTACKS, WITNESSES, Run
from solver import decide, rules_in
from steps import STEPS
from z3 import ForAll

FOLDER = Path(__file__).resolve().parent
EXTRA = {name for name, rule in RULES.items() if not rule.is_needed}

# A description, and whether it is true.
Checks = Iterator[tuple[str, bool]]


def proof(claims: list[Claim]) -> Checks:
    for claim in claims:
        result = decide(claim, EXTRA)
        yield f"{claim.name}: {result}", result == "proved"


def reaches(run: Run, formulas: list[Formula], expected: bool, dropped: str = "") -> bool:
    """Whether the axioms and guards allow a run, after which the formulas are as expected."""
    world = World(run.script, run.byzantine, dropped)
    is_legal = all(map(world.holds, AXIOMS.values())) and not world.run(run.script)
    return is_legal and all(world.holds(ForAll(W, it)) == expected for it in formulas)


def witnesses() -> Checks:
    formulas = [*invariant.INVARIANT.values(), *theorems.THEOREMS.values()]
    for name, run in WITNESSES.items():
        yield f"the rules allow {name}", reaches(run, formulas, True)


def drops(claims: list[Claim]) -> Checks:
    for name in sorted(RULES.keys() - EXTRA):
        if name not in ATTACKS:
            yield f"runs.py has an attack for {name}", False
            continue
        affected = (it for it in claims if any(name in rules_in(f) for f in [*it.given, it.goal]))
        refuted = next((it.name for it in affected if decide(it, {name}) == "refuted"), None)
        theorem, run = ATTACKS[name]
        broken = [theorems.THEOREMS[theorem]]
        is_attack = reaches(run, broken, False, name) and not reaches(run, broken, False)
        yield (f"without {name}, Z3 refutes {refuted!r} and a run breaks {theorem!r}",
               refuted is not None and is_attack)


def cases() -> Checks:
    allowed = set()
    refused = set()
    for line in (FOLDER / "cases.txt").read_text().splitlines():
        if line and not line.startswith("#"):
            history, step, expected = line.split("|")
            world = World(history + step)
            world.run(history)
            broken = world.run(step)
            refused |= broken
            if not broken:
                allowed.add(step.split()[0])
            yield f"{' '.join(line.split())}: {sorted(broken)}", broken == set(expected.split())
    for step in [*VOTES, "send", "share"]:
        for name in sorted(name for guard in STEPS[step].guards for name in rules_in(guard)):
            if step not in allowed or name not in refused:
                yield f"cases.txt has both sides of {name} in {step}", False


def functions() -> Checks:
    for name, rule in RULES.items():
        if rule.code is not None:
            file, function = rule.code.split()
            path = FOLDER.parent / "src" / file
            exists = path.exists() and re.search(rf"\bfn {function}\b", path.read_text("utf-8"))
            yield f"{name} is implemented in {rule.code}", bool(exists)


def main() -> None:
    if sys.argv[1:] not in ([], ["--verbose"]):
        sys.exit("usage: prove.py [--verbose]")
    claims = [*arithmetic.claims(), *invariant.claims(), *theorems.claims()]
    has_failed = False
    for title, checks in {
        "claims proved": proof(claims),
        "witnesses run": witnesses(),
        "dropped rules have counterexamples": drops(claims),
        "cases agree": cases(),
        "rules name an existing function": functions(),
    }.items():
        results = []
        for description, has_passed in checks:
            results.append(has_passed)
            if not has_passed or "--verbose" in sys.argv:
                print("  ok" if has_passed else "  FAILED:", description, flush=True)
        print(f"{sum(results)} of {len(results)} {title}", flush=True)
        has_failed |= not all(results)
    sys.exit(int(has_failed))


if __name__ == "__main__":
    main()
