"""The objects and the state of one epoch. No sort has a bound on its size."""

from collections.abc import Callable

from notation import Formula, Relation, Term, relation, rule, state
from z3 import And, Bool, Const, Consts, DeclareSort, Exists, ForAll, Function, Implies, Not, Or

Node = DeclareSort("Node")
Quorum = DeclareSort("Quorum")  # A set of n - f validators.
Responders = DeclareSort("Responders")  # A set of 2f validators.
View = DeclareSort("View")
Block = DeclareSort("Block")
Closing = DeclareSort("Closing")  # A last block, with the next validators and rules.

# Lower-case letters are variables. Capitals are the parameters of a step or a claim.
n, r, N, R = Consts("n r N R", Node)
p, q = Consts("p q", Quorum)
s = Const("s", Responders)
h, u, v, H, M, V, W = Consts("h u v H M V W", View)
a, b, c, B, L, P = Consts("a b c B L P", Block)
k = Const("k", Closing)

# Validators. An honest one follows the rules, but may crash and lose its journal.

honest = relation("honest", Node)
member = relation("member", Node, Quorum)
responder = relation("responder", Node, Responders)
has_spare_fault = Bool("has_spare_fault")  # Fewer than f validators are Byzantine.

# Proved in arithmetic.py.
INTERSECTIONS = [
    rule("quorum", "consensus/validators.rs quorum",
         ForAll([p, q], Exists(n, And(honest(n), member(n, p), member(n, q))))),
    rule("amnesia-responses", "consensus/amnesia.rs try_to_recover",
         Implies(has_spare_fault,
                 ForAll([q, s], Exists(n, And(honest(n), member(n, q), responder(n, s)))))),
]


def all_in(quorum: Term, has_signed: Formula) -> Formula:
    """Every member n of the quorum has signed. Byzantine validators sign anything."""
    return ForAll(n, Implies(And(honest(n), member(n, quorum)), has_signed))


def a_quorum(has_signed: Formula) -> Formula:
    return Exists(q, all_in(q, has_signed))


# Views.

below = relation("below", View, View)  # u < v
far_below = relation("far_below", View, View)  # u + 1 < v


def view_laws(below: Relation, far_below: Relation, h: Term, u: Term, v: Term) -> Formula:
    """The only properties of views that claims use. Proved for integers in arithmetic.py."""
    return And(
        Not(below(u, u)),
        Or(below(u, v), u == v, below(v, u)),
        Implies(far_below(u, v), below(u, v)),
        Implies(And(below(h, u), below(u, v)), far_below(h, v)),
    )


def at_most(u: Term, v: Term) -> Formula:
    return Not(below(v, u))


def just_below(u: Term, v: Term) -> Formula:
    return And(below(u, v), Not(far_below(u, v)))


def in_range(h: Term, u: Term, v: Term) -> Formula:
    """h < u <= v: the views u that `nullify(v, h)` covers."""
    return And(below(h, u), at_most(u, v))


# Blocks. A hash fixes a block's view, parent and body, so blocks form trees.

root = Const("root", Block)  # The genesis, or the last block of the previous epoch (E5).
view = Function("view", Block, View)
parent = relation("parent", Block, Block)  # The first is the parent of the second.
extends = relation("extends", Block, Block)  # The first is the second, or descends from it.
is_closing = relation("is_closing", Block)
closing = Function("closing", Block, Closing)
names_last = relation("names_last", Closing, Block)

AXIOMS = {
    "quorums": And(INTERSECTIONS),
    "views": And(ForAll([h, u, v], view_laws(below, far_below, h, u, v)),
                 ForAll(v, at_most(view(root), v))),
    "parents": And(
        ForAll(a, And(extends(a, a), Implies(extends(root, a), a == root))),
        ForAll([a, b, c], Implies(And(parent(a, c), parent(b, c)), a == b)),
        ForAll([a, b, c], Implies(parent(b, c), extends(c, a) == Or(a == c, extends(b, a))))),
    "trees": ForAll([a, b, c], And(
        Implies(And(extends(c, b), extends(b, a)), extends(c, a)),
        Implies(And(extends(c, a), extends(c, b)), Or(extends(a, b), extends(b, a))))),
    "closings": And(Not(is_closing(root)),
                    ForAll([k, a, b], Implies(And(names_last(k, a), names_last(k, b)), a == b))),
}

# The state.


class Votes:
    """A set of votes of honest validators."""

    def __init__(self, name: str, declare: Callable[..., Relation] = state) -> None:
        self.notarize = declare(f"{name}.notarize", Node, Block)
        self.finalize = declare(f"{name}.finalize", Node, Block)
        # nullify(n, v, u): the nullify vote of n in view v covers view u.
        self.nullify = declare(f"{name}.nullify", Node, View, View)

    def of(self, node: Term) -> list[Formula]:
        return [self.notarize(node, b), self.finalize(node, b), self.nullify(node, v, u)]

    def within(self, other: "Votes", node: Term) -> Formula:
        return And([ForAll([b, v, u], Implies(*it)) for it in zip(self.of(node), other.of(node))])


ballot = Votes("ballot")  # In memory.
journal = Votes("journal")  # Durable.
sent = Votes("sent")  # Anybody may receive these at any later time, or never.
batch = Votes("batch", relation)  # A parameter: any set of votes.
shared = state("shared", Node, View)  # It has revealed its share of the view's coin.
jumped = state("jumped", Node, View)

# The certificates that anybody has assembled.
notarized = state("notarized", Block)
finalized = state("finalized", Block)
nullified = state("nullified", View, View)  # Of view v, with votes that state at most h.
is_open = state("is_open", View)  # A certificate leads into this view or a later one.

# `Memory`: no view is barred if `Intact`, all if `Asking`, and those up to m + 1 if `Barred`.
barred = state("barred", Node, View)
cleared = state("cleared", Node, Node, View)  # r has reported an m to n with m + 1 < v.
open_at_loss = state("open_at_loss", Node, View)  # No guard reads this.

# These relate a validator to the closing block by which it entered the next epoch.
ended = state("ended", Node, Block)
ended_durably = state("ended_durably", Node, Block)
remembers = state("remembers", Node, Block)  # It votes there without a recovery.
voted_later = state("voted_later", Node, Block)  # It has sent a vote of a later epoch.
forgot_later = state("forgot_later", Node, Block)  # It has lost one. No guard reads this.


def is_final(block: Term) -> Formula:
    """The block or a descendant has a finalization."""
    return Exists(c, And(finalized(c), extends(c, block)))
