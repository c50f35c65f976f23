"""The model's axioms about quorums and views, proved in linear integer arithmetic for every n."""

from collections.abc import Iterator

from model import view_laws
from notation import Claim, Term
from z3 import And, Int, Ints, Sum

# Two sets of validators, A and B, and the Byzantine ones, Z, divide all into eight regions.
REGIONS = {it: Int(f"only in {it}") for it in ["", "A", "B", "Z", "AB", "AZ", "BZ", "ABZ"]}


def size(of: str) -> Term:
    return Sum([count for region, count in REGIONS.items() if of in region])


def claims() -> Iterator[Claim]:
    n = Sum(*REGIONS.values())
    f = (n - 1) / 3  # Rounds down.
    quorum = n - f
    given = [n >= 1, size("A") >= quorum, *[count >= 0 for count in REGIONS.values()]]
    share_an_honest_validator = REGIONS["AB"] >= 1

    yield Claim("f is fewer than n - 2f", given, And(f >= 0, f < n - 2 * f))
    yield Claim("two quorums intersect",
                [*given, size("B") >= quorum, size("Z") < n - 2 * f], share_an_honest_validator)
    yield Claim("a quorum and the responders intersect",
                [*given, size("B") >= n - quorum + f, size("Z") < f], share_an_honest_validator)
    yield Claim("integers obey the laws of views", [],
                view_laws(lambda u, v: u < v, lambda u, v: u + 1 < v, *Ints("h u v")))
