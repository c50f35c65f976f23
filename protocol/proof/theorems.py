"""The theorems, which hold in every reachable state, and their proofs from the invariant."""

from collections.abc import Iterator

from invariant import facts, is_end
from model import (
    B, L, P, W, a, a_quorum, at_most, b, below, c, closing, ended, extends, forgot_later,
    is_closing, is_final, n, names_last, notarized, parent, r, remembers, root, sent, shared, v,
    view,
)
from notation import Claim, Formula, Term
from z3 import And, Exists, ForAll, Implies, Not, Or

THEOREMS = {
    # Crashes and lost journals are no exception: a recovered validator is honest again.
    "consistent votes": ForAll([n, a, b, v], And(
        Implies(And(sent.notarize(n, a), sent.notarize(n, b), view(a) == view(b)), a == b),
        Not(And(sent.finalize(n, b), sent.nullify(n, v, view(b)))))),
    "one block per view": ForAll([a, b], Implies(
        And(notarized(a), notarized(b), view(a) == view(b)), a == b)),
    "agreement": ForAll([a, b], Implies(
        And(is_final(a), is_final(b)), Or(extends(a, b), extends(b, a)))),
    # No step takes back a share or a notarization, so b stays the same in all later states.
    "dice lock": Implies(a_quorum(shared(n, W)), And(
        Exists(b, And(notarized(b), view(b) == W)),
        ForAll([a, b], Implies(And(notarized(b), view(b) == W, is_final(a), at_most(W, view(a))),
                               extends(a, b))))),
    "one next epoch": ForAll([n, r, a, b], Implies(
        And(ended(n, a), ended(r, b)), closing(a) == closing(b))),
    # The final ordinary blocks are exactly the next epoch's root b and its ancestors.
    "one chain across epochs": ForAll([a, b], Implies(
        Exists(c, And(is_end(c), names_last(closing(c), b))),
        extends(b, a) == And(is_final(a), Not(is_closing(a))))),
    "no unnoticed loss in the next epoch": ForAll([n, a, b], Not(
        And(remembers(n, a), forgot_later(n, b)))),
}


def lock(locked: Term, later: Term) -> Formula:
    """A block that could get a finalization is an ancestor of each later notarized block."""
    return Implies(
        And(a_quorum(sent.finalize(n, locked)), notarized(later),
            at_most(view(locked), view(later))),
        extends(later, locked))


LEMMAS = {
    "views rise": ForAll([a, b], Implies(
        And(notarized(b), extends(b, a), a != b), And(notarized(a), below(view(a), view(b))))),
    "ends agree": ForAll([a, b], Implies(And(is_end(a), is_end(b)), closing(a) == closing(b))),
}


def claims() -> Iterator[Claim]:
    """Derives each statement from the invariant and from the statements before it."""
    proved: dict[str, Formula] = {}

    def derive(name: str, clauses: str, *earlier: str) -> Claim:
        given = [*facts(clauses), *[proved[it] for it in earlier]]
        proved[name] = (THEOREMS | LEMMAS)[name]
        return Claim(name, given, proved[name])

    yield derive("consistent votes", "once promise")
    yield derive("one block per view", "quorums once notarization ancestors")
    yield derive("views rise", "quorums parents notarization ancestors")

    # Strong induction over the view of B. P names its parent, and W the view of L.
    yield Claim("lock", [
        *facts("quorums parents promise finalize notarization nullification ancestors skipped"),
        proved["one block per view"],
        Or(B == root, parent(P, B)),
        W == view(L),
        Implies(below(view(P), view(B)), lock(L, P)),
    ], lock(L, B))
    proved["lock"] = ForAll([a, b], lock(a, b))

    yield derive("agreement", "trees finalize finalization", "lock")
    yield derive("dice lock", "quorums parents finalize shares",
                 "one block per view", "views rise", "lock", "agreement")
    yield derive("ends agree", "quorums parents closings finalize notarization closing",
                 "agreement")
    yield derive("one next epoch", "ended", "ends agree")
    yield derive("one chain across epochs",
                 "quorums parents closings finalize notarization closing last",
                 "views rise", "agreement")
    yield derive("no unnoticed loss in the next epoch", "ended remembers", "ends agree")
    assert THEOREMS.keys() <= proved.keys()
