"""The notation of the specification: relations, rules, steps and claims."""

from dataclasses import dataclass
from typing import Any

import z3

# Z3 has no type annotations.
Term = Any
Formula = Any
Relation = Any
Sort = Any


@dataclass(frozen=True)
class Rule:
    """A rule's Rust function, as `FILE FUNCTION` under `protocol/src`; None for an assumption."""

    code: str | None
    is_needed: bool


RULES: dict[str, Rule] = {}
STATE: list[Relation] = []


def relation(name: str, *sorts: Sort) -> Relation:
    """Declares a relation that no step changes."""
    return z3.Function(name, *sorts, z3.BoolSort())


def state(name: str, *sorts: Sort) -> Relation:
    """Declares a relation that starts empty, and that steps change."""
    STATE.append(relation(name, *sorts))
    return STATE[-1]


def by(name: str, code: str | None, is_needed: bool = True) -> Formula:
    """Declares a rule. Returns a Boolean that is true unless the rule is dropped."""
    RULES[name] = Rule(code, is_needed)
    return z3.Bool(name)


def rule(name: str, code: str | None, condition: Formula, is_needed: bool = True) -> Formula:
    """Requires a condition unless the rule is dropped."""
    return z3.Implies(by(name, code, is_needed), condition)


def extra(name: str, code: str, condition: Formula) -> Formula:
    """Declares a rule that the code follows, but that the proof does without."""
    return rule(name, code, condition, is_needed=False)


def assumption(name: str, condition: Formula) -> Formula:
    """Declares a rule for the environment, which no code enforces."""
    return rule(name, None, condition)


def is_variable(term: Term) -> bool:
    """Whether a term is a variable, whose name is one lower-case letter."""
    name: str = term.decl().name()
    return len(name) == 1 and name.islower()


@dataclass(frozen=True)
class Assign:
    """Sets the rows of a relation that match a pattern, such as `barred(N, v)` for every v."""

    rows: Formula
    value: Formula

    def definition(self) -> tuple[Relation, Formula]:
        """Returns the relation, and its new value in terms of the old state."""
        columns = [(it, z3.Var(at, it.sort())) for at, it in enumerate(self.rows.children())]
        matches = z3.And([it == column for it, column in columns if not is_variable(it)])
        new = z3.substitute(self.value, *[pair for pair in columns if is_variable(pair[0])])
        old = self.rows.decl()(*[column for _, column in columns])
        return self.rows.decl(), z3.If(matches, new, old)


def add(rows: Formula, where: Formula = True) -> Assign:
    return Assign(rows, z3.Or(rows, where))


def clear(rows: Formula, where: Formula = True) -> Assign:
    return Assign(rows, z3.And(rows, z3.Not(where)))


@dataclass(frozen=True)
class Step:
    """An atomic step, possible whenever its guards hold. Its effects are simultaneous."""

    parameters: list[Term]
    guards: list[Formula]
    effects: list[Assign]

    def after(self, formula: Formula) -> Formula:
        """Returns the condition under which a formula holds after the step."""
        return z3.substitute_funs(formula, *[it.definition() for it in self.effects])


@dataclass(frozen=True)
class Claim:
    """A goal that must follow from the given formulas, for all values of their constants."""

    name: str
    given: list[Formula]
    goal: Formula
