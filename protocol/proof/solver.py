"""Decides claims with Z3, deterministically."""

from functools import cache
from graphlib import CycleError, TopologicalSorter

import z3
from notation import RULES, Claim, Formula, Term

# Counts the solver's operations, so the result does not depend on the machine's speed.
RESOURCE_LIMIT = 20_000_000


def decide(claim: Claim, dropped: set[str]) -> str:
    """Returns `proved`, `refuted` if Z3 has a counterexample, or else why it is undecided."""
    formulas = [*claim.given, z3.Not(claim.goal)]
    if not is_stratified(formulas):
        return "outside the decidable fragment"
    # In a context of its own, a claim does not depend on those before it.
    context = z3.Context()
    solver = z3.SimpleSolver(ctx=context)
    solver.set(random_seed=0, rlimit=RESOURCE_LIMIT)
    solver.add(z3.And(switches(frozenset(dropped)), *formulas).translate(context))
    return {"unsat": "proved", "sat": "refuted"}.get(str(solver.check()), "undecided")


@cache
def switches(dropped: frozenset[str]) -> Formula:
    return z3.And([z3.Bool(name) == (name not in dropped) for name in RULES])


def is_stratified(formulas: list[Formula]) -> bool:
    """Whether no chain of functions leads from a sort back to itself.

    There are then finitely many ground terms, so satisfiability is decidable (extended EPR).
    """
    sorts: TopologicalSorter[str] = TopologicalSorter()
    for formula in formulas:
        for argument, result in signatures(formula):
            sorts.add(result, argument)
    try:
        sorts.prepare()
    except CycleError:
        return False
    return True


@cache
def signatures(formula: Formula) -> set[tuple[str, str]]:
    """The argument and result sorts of a formula's functions, including its Skolem functions."""
    return {
        (argument.sort().name(), term.sort().name())
        for term in subterms(z3.Tactic("snf")(formula).as_expr())
        if not z3.is_bool(term) and not z3.is_int(term)
        for argument in term.children()
    }


@cache
def rules_in(formula: Formula) -> set[str]:
    return {it.decl().name() for it in subterms(formula) if z3.is_const(it)} & RULES.keys()


def subterms(formula: Formula) -> list[Term]:
    found = {}
    pending = [formula]
    while pending:
        term = pending.pop()
        if term.get_id() not in found:
            found[term.get_id()] = term
            pending += term.children()
    return list(found.values())
