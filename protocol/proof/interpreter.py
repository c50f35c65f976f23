"""Executes the specification's own formulas on four validators, a to d, without the solver.

A script is a list of `[VALIDATORS] STEP ARGUMENTS`, separated by semicolons. A vote is synced and
sent at once, unless `cast` precedes it. A block is its path from the root: `1/3` is of view 3, with
a parent of view 1, and `1/3b` is another such block. `1/3x` and `1/3y` are closing blocks with
different validators, and `1/3z` is one that names the root as the last block.
"""

import re
from collections.abc import Callable
from functools import cache
from itertools import combinations, product
from typing import Any

import z3
from notation import RULES, STATE, Formula, Step, Term, is_variable
from steps import START, STEPS

VALIDATORS = "abcd"
ROOT = "0"
VOTES = ["notarize", "finalize", "nullify", "jump"]

Row = tuple[Any, ...]


def parent_of(block: str) -> str:
    return block.rpartition("/")[0] or ROOT


def ancestry(block: str) -> list[str]:
    return [block] if block == ROOT else [block, *ancestry(parent_of(block))]


def is_closing(block: str) -> bool:
    return block[-1] in "xyz"


def closing_of(block: str) -> tuple[str, str]:
    last = next(it for it in ancestry(block) if not is_closing(it))
    return ROOT if block[-1] == "z" else last, block[-1]


class World:
    """A state with the blocks and views that a script mentions."""

    def __init__(self, script: str, byzantine: str = "", dropped: str = "") -> None:
        blocks = sorted({it for path in re.findall(r"\d[\w/]*", script) for it in ancestry(path)})
        self.sorts: dict[str, list[Any]] = {
            "Node": list(VALIDATORS),
            "Quorum": list(combinations(VALIDATORS, 2 if dropped == "quorum" else 3)),
            "Responders": list(
                combinations(VALIDATORS, 1 if dropped == "amnesia-responses" else 2)),
            "View": list(range(max(map(int, re.findall(r"\d+", script))) + 2)),
            "Block": blocks,
            "Closing": sorted(set(map(closing_of, blocks))),
        }
        self.constants: dict[str, Any] = {
            "true": True, "false": False, "root": ROOT, "has_spare_fault": not byzantine,
            **{name: name != dropped for name in RULES},
        }
        self.functions: dict[str, Callable[..., Any]] = {
            "=": lambda one, other: one == other,
            "distinct": lambda one, other: one != other,
            "not": lambda it: not it,
            "honest": lambda node: node not in byzantine,
            "member": lambda node, quorum: node in quorum,
            "responder": lambda node, responders: node in responders,
            "below": lambda u, v: u < v,
            "far_below": lambda u, v: u + 1 < v,
            "view": lambda block: int(block.rpartition("/")[2].rstrip("bxyz")),
            "parent": lambda parent, block: block != ROOT and parent == parent_of(block),
            "extends": lambda block, ancestor: ancestor in ancestry(block),
            "is_closing": is_closing,
            "closing": closing_of,
            "names_last": lambda closing, block: closing[0] == block,
        }
        self.rows: dict[str, set[Row]] = {it.name(): set() for it in STATE}
        for kind in ["notarize", "finalize", "nullify"]:
            self.rows[f"batch.{kind}"] = self.rows[f"ballot.{kind}"]
        self.apply(START)

    def holds(self, formula: Formula) -> bool:
        return bool(compiled(formula)(self, ()))

    def run(self, script: str) -> set[str]:
        """Executes a script whatever the guards say, and returns the rules that it breaks."""
        broken = set()
        for line in filter(str.strip, script.split(";")):
            words = line.split()
            nodes = "a" if words[0] in [*STEPS, "cast"] else words.pop(0)
            name, *arguments = words[1:] if words[0] == "cast" else words
            for node in nodes:
                broken |= self.take(node, name, arguments)
                if words[0] in VOTES:
                    broken |= self.take(node, "sync", []) | self.take(node, "send", [])
        return broken

    def take(self, node: str, name: str, arguments: list[str]) -> set[str]:
        step = STEPS[name]
        self.constants["N"] = node
        for parameter, word in zip(step.parameters, arguments, strict=True):
            sort = parameter.sort().name()
            self.constants[parameter.decl().name()] = int(word) if sort == "View" else word
            if sort == "Block":
                self.constants.update(P=parent_of(word), L=closing_of(word)[0])
        broken = set()
        for guard in step.guards:
            if not self.holds(guard):
                broken |= {it for it in RULES if self.holds_without(it, guard)} or {name}
        self.apply(step)
        return broken

    def holds_without(self, rule: str, guard: Formula) -> bool:
        before = self.constants
        self.constants = before | {rule: False}
        holds = self.holds(guard)
        self.constants = before
        return holds

    def apply(self, step: Step) -> None:
        changes = []
        for effect in step.effects:
            rows = self.rows[effect.rows.decl().name()]
            columns = [compiled(it) for it in effect.rows.children()]
            value = compiled(effect.value)
            variables = [it for it in effect.rows.children() if is_variable(it)]
            names = [it.decl().name() for it in variables]
            for values in product(*[self.sorts[it.sort().name()] for it in variables]):
                self.constants.update(zip(names, values))
                change = rows.add if value(self, ()) else rows.discard
                changes.append((change, tuple(it(self, ()) for it in columns)))
        for change, row in changes:
            change(row)


@cache
def compiled(term: Term) -> Callable[[World, Row], Any]:
    """Translates a term into a function of a world and the values of the bound variables."""
    if z3.is_var(term):
        index = -1 - z3.get_var_index(term)
        return lambda _, bound: bound[index]
    parts = [compiled(it) for it in term.children()]
    if z3.is_quantifier(term):
        sorts = [term.var_sort(at).name() for at in range(term.num_vars())]
        quantifier = all if term.is_forall() else any
        return lambda world, bound: quantifier(
            parts[0](world, bound + it) for it in product(*[world.sorts[it] for it in sorts]))
    name = term.decl().name()
    if not parts:
        return lambda world, _: world.constants[name]
    if name == "=>":
        return lambda world, bound: not parts[0](world, bound) or parts[1](world, bound)
    if name in ("and", "or"):
        junction = all if name == "and" else any
        return lambda world, bound: junction(it(world, bound) for it in parts)

    def application(world: World, bound: Row) -> Any:
        row = tuple(it(world, bound) for it in parts)
        return row in world.rows[name] if name in world.rows else world.functions[name](*row)

    return application
