"""The protocol: everything that can happen in an epoch, in any order. N is an honest validator.

Each rule has its number in `docs/consensus.md` or `docs/epochs.md`, and its Rust function.
"""

from model import (
    B, H, L, M, N, P, R, V, a_quorum, at_most, b, ballot, barred, batch, below, cleared, closing,
    ended, ended_durably, far_below, finalized, forgot_later, h, has_spare_fault, honest, in_range,
    is_closing, is_final, is_open, journal, jumped, just_below, n, names_last, notarized, nullified,
    open_at_loss, parent, r, remembers, responder, root, s, sent, shared, u, v, view, voted_later,
)
from notation import Assign, Formula, Step, Term, add, assumption, by, clear, extra, rule
from z3 import And, Exists, ForAll, Implies, Not, Or

START = Step([], [], [add(notarized(root)), add(is_open(v), Not(far_below(view(root), v)))])
STEPS: dict[str, Step] = {}

# Votes.

may_vote = rule("amnesia-vote", "consensus/amnesia.rs may_vote_in", Not(barred(N, view(B))))
skips_views = far_below(view(P), view(B))
previous_view_failed = And(just_below(v, view(B)), nullified(v, h))

# For block B, whose parent is P.
STEPS["notarize"] = Step([B], [
    parent(P, B),
    may_vote,
    rule("S1-notarize", "consensus/ballot.rs may_notarize",
         ForAll(b, Implies(ballot.notarize(N, b), view(b) != view(B)))),
    extra("S1-order", "consensus/ballot.rs may_notarize",
          And(ForAll(b, Implies(ballot.notarize(N, b), at_most(view(b), view(B)))),
              ForAll(b, Implies(ballot.finalize(N, b), below(view(b), view(B)))),
              ForAll(v, Implies(ballot.nullify(N, v, v), below(v, view(B)))))),
    rule("S4-parent", "consensus/proposing.rs is_justified",
         And(notarized(P), below(view(P), view(B)))),
    rule("S4-gap", "consensus/block.rs allows_above",
         Implies(skips_views, Exists([v, h], previous_view_failed))),
    rule("S4-highest", "consensus/block.rs allows_above",
         Implies(And(skips_views, Exists([v, h], previous_view_failed)),
                 Exists([v, h], And(previous_view_failed, at_most(h, view(P)))))),
    rule("E1", "chain/epochs.rs must_close",
         Implies(is_closing(P), is_closing(B))),
    rule("E2-last", "chain/epochs.rs last_of",
         Implies(And(is_closing(B), Not(is_closing(P))), names_last(closing(B), P))),
    rule("E2-same", "chain/epochs.rs is_closing_on",
         Implies(And(is_closing(B), is_closing(P)), closing(B) == closing(P))),
], [add(ballot.notarize(N, B))])

STEPS["finalize"] = Step([B], [
    may_vote,
    extra("S1-finalize", "consensus/ballot.rs may_finalize",
          ForAll(b, Implies(ballot.finalize(N, b), view(b) != view(B)))),
    rule("S3-notarized", "consensus/voting.rs accept_notarization", notarized(B)),
    rule("S3-promise", "consensus/ballot.rs may_finalize",
         ForAll(v, Not(ballot.nullify(N, v, view(B))))),
    extra("S3-other", "consensus/ballot.rs may_finalize",
          ForAll(b, Implies(And(ballot.notarize(N, b), view(b) == view(B)), b == B))),
], [add(ballot.finalize(N, B))])

may_nullify = [
    below(H, V),
    rule("amnesia-nullify", "consensus/amnesia.rs has_recovered", Not(barred(N, H))),
    extra("S1-nullify", "consensus/ballot.rs may_nullify",
          ForAll(v, Implies(ballot.nullify(N, v, v), below(v, V)))),
    rule("S2-promise", "consensus/ballot.rs may_nullify",
         ForAll(b, Implies(ballot.finalize(N, b), at_most(view(b), H)))),
    extra("S2-highest", "consensus/voting.rs nullify",
          Exists(b, And(notarized(b), view(b) == H))),
]
promise = add(ballot.nullify(N, V, u), in_range(H, u, V))

STEPS["nullify"] = Step([V, H], [
    *may_nullify,
    rule("S1-current", "consensus/voting.rs enter", is_open(V)),
], [promise])

# A jump is a nullify vote for any view, at any time.
STEPS["jump"] = Step([V, H], may_nullify, [promise, add(jumped(N, V))])

STEPS["share"] = Step([B], [
    Or(rule("R1", "node/full/dice/mod.rs attach_share", sent.finalize(N, B)),
       rule("R2", "beacon/mod.rs finalize", is_final(B))),
], [add(shared(N, view(B)))])

# Certificates. Anybody may assemble one, and show it to anybody.


def opens_after(certified: Term) -> Assign:
    return add(is_open(v), Not(far_below(certified, v)))


STEPS["notarization"] = Step([B], [
    a_quorum(sent.notarize(n, B)),
], [add(notarized(B)), opens_after(view(B))])

STEPS["finalization"] = Step([B], [
    a_quorum(sent.finalize(n, B)),
], [add(finalized(B))])

STEPS["nullification"] = Step([V, H], [
    below(H, V),
    a_quorum(ForAll(u, Implies(in_range(H, u, V), sent.nullify(n, V, u)))),
], [add(nullified(V, H)), opens_after(V)])

# The journal.

STEPS["sync"] = Step([], [
    batch.within(ballot, N),
], [*map(add, journal.of(N), batch.of(N))])

STEPS["send"] = Step([], [
    batch.within(ballot, N),
    rule("S5-send", "consensus/voting.rs send_durable_votes", batch.within(journal, N)),
], [*map(add, sent.of(N), batch.of(N))])


def replay(in_ballot: Formula, in_journal: Formula) -> Assign:
    return clear(in_ballot, rule("S5-replay", "consensus/restore.rs restore_vote", Not(in_journal)))


STEPS["crash"] = Step([], [], [
    *map(replay, ballot.of(N), journal.of(N)),
    clear(ended(N, b), Not(ended_durably(N, b))),
    clear(remembers(N, b), Not(ended_durably(N, b))),
    add(forgot_later(N, b), And(voted_later(N, b), Not(ended_durably(N, b)))),
])

# Amnesia recovery. A crash before its result is durable is another loss.

STEPS["lose"] = Step([], [
    assumption("no-forgotten-jump", ForAll(v, Implies(jumped(N, v), is_open(v)))),
], [
    *map(clear, [*ballot.of(N), *journal.of(N), ended(N, b), ended_durably(N, b), remembers(N, b)]),
    add(open_at_loss(N, v), is_open(v)),
    add(forgot_later(N, b), voted_later(N, b)),
    add(barred(N, v), by("amnesia-stop", "consensus/amnesia.rs apply_past")),
    clear(cleared(r, N, v), by("amnesia-nonce", "consensus/survey.rs count_response")),
])

# N reports its view M to R. Its highest notarization is of view H.
STEPS["respond"] = Step([R, M, H], [
    below(H, M),
    rule("amnesia-respond", "consensus/view_response.rs answer_view_request", Not(barred(N, H))),
    rule("amnesia-view", "consensus/amnesia.rs send_view_response",
         And(ForAll(b, Implies(ballot.notarize(N, b), at_most(view(b), M))),
             ForAll(v, Implies(ballot.nullify(N, v, v), at_most(v, M))))),
], [add(cleared(N, R, v), far_below(M, v))])

# N has 2f responses with views up to M.
STEPS["recover"] = Step([M], [
    assumption("loss-is-a-fault", has_spare_fault),
    Exists(s, ForAll([r, v], Implies(And(honest(r), responder(r, s), far_below(M, v)),
                                     cleared(r, N, v)))),
], [
    clear(barred(N, v), And(
        below(M, v), rule("amnesia-margin", "consensus/amnesia.rs may_vote_in", far_below(M, v)))),
])

# The end of the epoch, by the closing block B that names the last block L.

STEPS["end"] = Step([B], [
    is_closing(B),
    names_last(closing(B), L),
    notarized(B),
    rule("E3", "consensus/epochs.rs as_end", finalized(B)),
], [
    add(ended(N, B)),
    add(remembers(N, B), rule("E10", "consensus/epochs.rs end_epoch", Not(barred(N, view(L))))),
])

STEPS["sync-end"] = Step([B], [ended(N, B)], [add(ended_durably(N, B))])

STEPS["vote-later"] = Step([B], [
    ended(N, B),
    rule("E4", "consensus/epochs.rs end_epoch", ended_durably(N, B)),
], [add(voted_later(N, B))])
