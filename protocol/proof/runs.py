"""Runs of four validators, in the notation of interpreter.py."""

from typing import NamedTuple


class Run(NamedTuple):
    script: str
    # With d Byzantine, a and b complete a quorum.
    byzantine: str = "d"


def notarized(block: str, by: str = "ab") -> str:
    return f"{by} notarize {block}; notarization {block};"


def finalized(block: str, by: str = "ab") -> str:
    return f"{by} finalize {block}; finalization {block};"


def final(block: str, by: str = "ab") -> str:
    return notarized(block, by) + finalized(block, by)


def nullified(view: int, highest: int, by: str = "ab") -> str:
    return f"{by} nullify {view} {highest}; nullification {view} {highest};"


def all_honest(script: str) -> Run:
    return Run(script, byzantine="")


RECOVERY = (final("1", "abc") + "a lose; bc respond a 2 1; a recover 2;"
            + nullified(2, 1, "bcd") + final("1/3", "bcd") + final("1/3/4", "abc"))

# The rules and assumptions allow these runs, so the theorems are not vacuous.
WITNESSES = {
    "a final block and its dice": Run(final("1") + "abc share 1"),
    "a final block after a crash": Run("a cast notarize 1b; a crash;" + final("1")),
    "a final block after a jump": Run("ab jump 4 0; nullification 4 0;" + final("5")),
    "a final block that needs a recovered validator": all_honest(RECOVERY),
    "an end, and a vote in the next epoch, after a recovery": all_honest(
        RECOVERY + final("1/3/4/5x", "abc")
        + "abc end 1/3/4/5x; abc sync-end 1/3/4/5x; a crash; abc vote-later 1/3/4/5x"),
}

SKIP_VIEW_1 = nullified(1, 0) + final("2")
EARLY_DICE = Run(notarized("1") + "ab share 1;" + SKIP_VIEW_1)
VOTE_AGAIN = all_honest("a notarize 1; a lose; a notarize 1b")


def bad_recovery(responses: str, by: str = "abc") -> str:
    """Validator a forgets a vote of view 3, and concludes that the network is in view 1."""
    return (notarized("1", by) + notarized("1/2", by)
            + f"a notarize 1/2/3; a lose; {responses}; a recover 1; a notarize 1/2/3b")


def forgotten(far_vote: str) -> Run:
    return all_honest(
        f"a {far_vote} 5 0; a lose; bc respond a 1 0; a recover 1;"
        + final("1", "bcd") + final("1/2", "bcd") + final("1/2/3", "abc"))


# For each rule, a theorem that is false after a run in which all other rules are followed.
ATTACKS = {
    "quorum": ("agreement", Run(final("1", "a") + final("1b", "b"))),
    "S1-notarize": ("one block per view", Run(notarized("1") + notarized("1b"))),
    "S1-current": ("consistent votes", forgotten("nullify")),
    "S2-promise": ("agreement", Run(final("1") + SKIP_VIEW_1)),
    "S3-notarized": ("agreement", Run(final("1") + finalized("2"))),
    "S3-promise": ("agreement", Run(
        notarized("1") + nullified(1, 0) + finalized("1") + final("2"))),
    "S4-parent": ("agreement", Run(final("1") + final("1b/2"))),
    "S4-gap": ("agreement", Run(final("1") + final("2"))),
    "S4-highest": ("agreement", Run(final("1") + nullified(2, 1) + final("3"))),
    "S5-send": ("agreement", Run(
        notarized("1") + "ab cast finalize 1; ab send; finalization 1; ab crash;" + SKIP_VIEW_1)),
    "S5-replay": ("agreement", Run(final("1") + "ab crash;" + final("1b"))),
    "R1": ("dice lock", EARLY_DICE),
    "R2": ("dice lock", EARLY_DICE),
    "amnesia-stop": ("consistent votes", VOTE_AGAIN),
    "amnesia-vote": ("consistent votes", VOTE_AGAIN),
    "amnesia-nullify": ("consistent votes", all_honest(
        final("1", "abc") + "a lose; bc respond a 2 1; a recover 2; a nullify 2 0")),
    "amnesia-margin": ("consistent votes", all_honest(
        notarized("1", "abc")
        + "a notarize 1/2; a lose; bc respond a 1 0; a recover 1; a notarize 1/2b")),
    "amnesia-nonce": ("consistent votes", all_honest("bc respond a 1 0;" + bad_recovery(""))),
    "amnesia-respond": ("consistent votes", all_honest(bad_recovery("b lose; bd respond a 1 0"))),
    "amnesia-responses": ("consistent votes", all_honest(bad_recovery("d respond a 1 0"))),
    "amnesia-view": ("consistent votes", all_honest(bad_recovery("bc respond a 1 0"))),
    "loss-is-a-fault": ("consistent votes", Run(bad_recovery("c respond a 1 0", by="ab"))),
    "no-forgotten-jump": ("consistent votes", forgotten("jump")),
    "E1": ("one chain across epochs", Run(final("1x") + final("1x/2"))),
    "E2-last": ("one chain across epochs", Run(final("1") + final("1/2z"))),
    "E2-same": ("one next epoch", Run(final("1x") + final("1x/2y") + "a end 1x; b end 1x/2y")),
    "E3": ("one next epoch", Run(
        notarized("1x") + "c end 1x;" + nullified(1, 0) + final("2y") + "a end 2y")),
    "E4": ("no unnoticed loss in the next epoch", Run(
        final("1x") + "a end 1x; a vote-later 1x; a crash; a end 1x")),
    "E10": ("no unnoticed loss in the next epoch", all_honest(
        final("1x", "abc") + "a end 1x; a sync-end 1x; a vote-later 1x; a lose; a end 1x")),
}
