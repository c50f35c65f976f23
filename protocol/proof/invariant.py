"""The inductive invariant: it holds at the start, and every step preserves it.

W is one arbitrary view. A clause about W therefore holds for all views, but its proof assumes it
only for W, which keeps the claims decidable.
"""

from collections.abc import Iterator

from model import (
    AXIOMS, W, a, a_quorum, all_in, at_most, b, ballot, barred, below, c, cleared, closing, ended,
    ended_durably, extends, far_below, finalized, forgot_later, h, in_range, is_closing, is_final,
    is_open, journal, jumped, n, names_last, notarized, nullified, open_at_loss, parent, q, r,
    remembers, root, sent, shared, u, v, view, voted_later,
)
from notation import STATE, Claim, Formula, Term
from steps import START, STEPS
from z3 import And, BoolVal, Exists, ForAll, Implies, Not, Or, substitute_funs


# A vote matters if it was sent, or still can be.
def notarizes(node: Term, block: Term) -> Formula:
    return Or(ballot.notarize(node, block), sent.notarize(node, block))


def finalizes(node: Term, block: Term) -> Formula:
    return Or(ballot.finalize(node, block), sent.finalize(node, block))


def nullifies(node: Term, voted: Term, covered: Term) -> Formula:
    return Or(ballot.nullify(node, voted, covered), sent.nullify(node, voted, covered))


def is_end(block: Term) -> Formula:
    return And(is_closing(block), finalized(block))


INVARIANT = {
    # One notarize vote per view.
    "once": ForAll([n, a, b], Implies(
        And(notarizes(n, a), notarizes(n, b), view(a) == view(b)), a == b)),
    # Promises are kept.
    "promise": ForAll([n, b, v], Not(And(finalizes(n, b), nullifies(n, v, view(b))))),
    # Finalize votes are for notarized blocks.
    "finalize": ForAll([n, b], Implies(
        Or(finalizes(n, b), finalized(b)), notarized(b))),
    # Notarizations have a quorum.
    "notarization": And(notarized(root), ForAll(b, Implies(
        And(notarized(b), b != root), a_quorum(sent.notarize(n, b))))),
    # Finalizations have a quorum.
    "finalization": ForAll(b, Implies(finalized(b), a_quorum(sent.finalize(n, b)))),
    # Nullifications have a quorum.
    "nullification": ForAll([h, u, v], Implies(
        And(nullified(v, h), in_range(h, u, v)), a_quorum(sent.nullify(n, v, u)))),
    # Ancestors are notarized.
    "ancestors": ForAll([n, a, b], Implies(notarizes(n, b), And(
        below(view(root), view(b)),
        Implies(Or(parent(a, b), And(extends(b, a), a != b)),
                And(notarized(a), below(view(a), view(b))))))),
    # Skipped views are nullified.
    "skipped": Implies(
        Exists([n, a, b], And(notarizes(n, b), parent(a, b), below(view(a), W), below(W, view(b)))),
        Exists([v, h], And(nullified(v, h), in_range(h, W, v)))),
    # Shares follow finalize votes or finality.
    "shares": Implies(Exists(n, shared(n, W)), Exists(b, And(
        notarized(b), view(b) == W,
        Or(is_final(b), ForAll(n, Implies(shared(n, W), sent.finalize(n, b))))))),

    # The ballot includes the journal.
    "journal": ForAll(n, journal.within(ballot, n)),
    # Sent votes are durable, or were open at a loss.
    "sent": And([
        ForAll([n, b, v, u], Implies(was_sent, Or(is_durable, open_at_loss(n, its_view))))
        for was_sent, is_durable, its_view in zip(sent.of(n), journal.of(n), [view(b), view(b), v])
    ]),
    # Votes are for open views, except jumps.
    "voted": And(
        ForAll([n, b], Implies(Or(notarizes(n, b), finalizes(n, b)), is_open(view(b)))),
        ForAll([n, v, u], Implies(nullifies(n, v, u),
                                  And(at_most(u, v), Or(is_open(v), jumped(n, v)))))),
    # Certificates open views.
    "opened": And(
        ForAll([b, u], Implies(And(notarized(b), Not(far_below(view(b), u))), is_open(u))),
        ForAll([v, h, u], Implies(And(nullified(v, h), Not(far_below(v, u))), is_open(u)))),
    # Views open in order.
    "order": ForAll([n, u, v], Implies(at_most(u, v), And(
        Implies(is_open(v), is_open(u)),
        Implies(open_at_loss(n, v), And(open_at_loss(n, u), is_open(u)))))),
    # The quorum that opened a view never clears it for a validator that lost its journal later.
    "cleared": Implies(
        And(is_open(W), far_below(view(root), W)),
        Exists(q, And(
            Or(Exists(b, And(Not(far_below(view(b), W)), all_in(q, sent.notarize(n, b)))),
               Exists(v, And(Not(far_below(v, W)), all_in(q, sent.nullify(n, v, v))))),
            all_in(q, ForAll(r, Not(And(open_at_loss(r, W), cleared(n, r, W)))))))),
    # Views that were open at a loss are barred.
    "barred": ForAll(n, Implies(
        open_at_loss(n, W), barred(n, W))),

    # Closing blocks repeat.
    "closing": ForAll([n, a, b], Implies(
        And(notarizes(n, b), extends(b, a), is_closing(a)),
        And(is_closing(b), closing(b) == closing(a)))),
    # Closing blocks name their last ordinary ancestor.
    "last": ForAll([n, a, b, c], Implies(
        And(notarizes(n, c), is_closing(c), names_last(closing(c), b)),
        extends(b, a) == And(extends(c, a), Not(is_closing(a))))),
    # Only an end starts the next epoch.
    "ended": ForAll([n, b], Implies(
        Or(ended(n, b), remembers(n, b), voted_later(n, b), forgot_later(n, b)), is_end(b))),
    # Later votes follow a durable end.
    "later": ForAll([n, b], Implies(
        voted_later(n, b), Or(ended_durably(n, b), forgot_later(n, b)))),
    # Later votes are lost only after the last block.
    "forgot": ForAll([n, a, b], Implies(
        And(forgot_later(n, b), names_last(closing(b), a)), open_at_loss(n, view(a)))),
    # No vote after a remembered end is lost.
    "remembers": ForAll([n, a, b], Implies(
        And(remembers(n, a), forgot_later(n, b)), closing(a) != closing(b))),
}

# The other facts from which each clause follows after a step.
USES = {
    "once": "sent all-barred journal",
    "promise": "sent all-barred journal order voted",
    "finalize": "quorums",
    "ancestors": "quorums parents notarization",
    "skipped": "parents",
    "shares": "quorums parents once finalize notarization ancestors",
    "sent": "voted",
    "voted": "opened order",
    "cleared": "journal sent all-barred order",
    "barred": "quorums cleared order",
    "closing": "quorums parents closings notarization",
    "last": "quorums parents closings notarization closing",
    "forgot": "quorums parents closings later ended finalize notarization ancestors last opened",
    "remembers": "later forgot all-barred",
}

FACTS = {**AXIOMS, **INVARIANT, "all-barred": ForAll(W, INVARIANT["barred"])}


def facts(names: str) -> list[Formula]:
    return [FACTS[name] for name in ["views", *names.split()]]


def claims() -> Iterator[Claim]:
    """The induction over the steps of a run."""
    empty = [(it, BoolVal(False)) for it in STATE]
    for name, clause in INVARIANT.items():
        yield Claim(f"start: {name}", facts(""), substitute_funs(START.after(clause), *empty))
    for action, step in STEPS.items():
        for name, clause in INVARIANT.items():
            goal = step.after(clause)
            if not goal.eq(clause):
                given = [clause, *facts(USES.get(name, "")), *step.guards]
                yield Claim(f"{action}: {name}", given, goal)
