#!/usr/bin/env python3
"""Do the built-in strategies play like the 21 examples of crapssim, a craps simulator in Python?

    pip install crapssim==0.4.1
    python3 benches/strategies/compare.py target/release/bitcraps [--sessions N] [--seed N] [NAME…]

`bitcraps hand simulate --trace` plays seeded sessions, and crapssim replays their dice under the same
house rules. The bets before every roll and the chips after it must be equal. Exits with 1 at any
difference. These are accounted for:

* crapssim's table pays 2:1 on a field 12, charges a rounded commission up front, takes down winning buy,
  lay and big bets, and has big bets on and don't come odds off for the come-out. `RULES` does the same.
* It turns put bets off on the come-out, so `PutWithOdds` runs with its `legacy` policy.
* It pays fractions of a chip, so `Place68DontCome2Odds` bets 15 on don't come instead of 5.
* `Place68Move59` never moves a bet off the 5, and has no line bet; the strategy files do the same.
* Its player can run out of chips, so the bankroll is 1,000,000.
"""

import argparse
import json
import subprocess
import sys
from collections.abc import Iterable
from dataclasses import dataclass
from itertools import groupby
from pathlib import Path
from typing import TypedDict

from crapssim import bet as bets
from crapssim.strategy import Strategy, examples
from crapssim.table import Table, TableUpdate

# crapssim's default table, as house rules.
RULES = Path(__file__).resolve().parents[2] / "drivers/practice/src/strategy/crapssim.json"
SESSION_HANDS = 10
BANKROLL = 1_000_000
# crapssim counts chips in floating point.
TOLERANCE = 1e-6


class Roll(TypedDict):
    """A line of the trace."""

    session: int
    up: dict[str, int]
    dice: list[int]
    net: int


@dataclass(frozen=True)
class Case:
    """A built-in strategy and its counterpart."""

    name: str
    example: Strategy
    # crapssim turns put bets off on the come-out, except under its legacy policy. Ours always work.
    come_out_policy: str = "real_casino"


CASES = [
    Case("pass and two come", examples.Pass2Come(5)),
    Case("pass and place 6-8", examples.PassLinePlace68()),
    Case("place inside", examples.PlaceInside(5)),
    Case("place 6-8", examples.Place68Move59()),
    Case("place 6-8 and move", examples.PassLinePlace68Move59()),
    Case("two numbers and two place", examples.Place682Come()),
    Case("iron cross with pass", examples.IronCross(5)),
    Case("hammerlock", examples.HammerLock(5)),
    Case("risk 12", examples.Risk12()),
    Case("knockout", examples.Knockout(5)),
    Case("dice doctor", examples.DiceDoctor()),
    Case("press and regress", examples.Place68PR()),
    # The default of 5 lays odds of 10, which win a fraction of a chip on 5, 6, 8 and 9.
    Case("place 6-8 and lay one", examples.Place68DontCome2Odds(dont_come_amount=15)),
    Case("world and big 6-8", examples.QuickProps()),
    Case("buy 4-10", examples.BuySampler()),
    Case("lay 5-9", examples.LaySampler()),
    Case("put 6 with odds", examples.PutWithOdds(), come_out_policy="legacy"),
    Case("3-point molly", examples.ThreePointMolly(10, 2)),
    Case("3-point dolly", examples.ThreePointDolly(10)),
    Case("squeeze play", examples.SqueezePlay()),
    Case("double tap", examples.DoubleTap()),
]


class Difference(Exception):
    """The two programs disagree."""


def name_of(bet: bets.Bet) -> str:
    """Returns the BitCraps name of a crapssim bet."""
    is_odds = isinstance(bet, bets.Odds)
    kind = bet.base_type if isinstance(bet, bets.Odds) else type(bet)
    renamed = {bets.PassLine: "pass", bets.DontPass: "dont_pass", bets.DontCome: "dont_come"}
    name = renamed.get(kind, kind.__name__.lower())
    number = getattr(bet, "number", None)
    if number is not None and kind not in (bets.PassLine, bets.DontPass, bets.Big6, bets.Big8):
        name = f"{name}:{number}"
    return f"odds:{name}" if is_odds else name


def replay(case: Case, rolls: Iterable[Roll]) -> int:
    """Plays one session's dice in crapssim, and returns its net result."""
    table = Table()
    table.settings["come_out_working_policy"] = case.come_out_policy
    player = table.add_player(bankroll=BANKROLL, strategy=case.example)
    net = 0.0
    for number, roll in enumerate(rolls, 1):
        place = f"session {roll['session']}, roll {number}"
        TableUpdate.run_strategies(table)
        up = sorted((name_of(bet), round(bet.amount, 6)) for bet in player.bets)
        if up != sorted(roll["up"].items()):
            raise Difference(f"{place}: BitCraps has {roll['up']} up, crapssim {dict(up)}")
        # `run_complete` skips the betting, which is done.
        TableUpdate().run(table, tuple(roll["dice"]), run_complete=True)
        net = player.bankroll + sum(bet.amount for bet in player.bets) - BANKROLL
        if abs(net - roll["net"]) > TOLERANCE:
            raise Difference(f"{place}: BitCraps is at {roll['net']} chips, crapssim at {net}")
    return round(net)


def compare(program: Path, case: Case, sessions: int, seed: int) -> tuple[int, int]:
    """Returns the number of rolls compared, and crapssim's net result over all sessions."""
    command = [str(program), "hand", "simulate", case.name, "--trace", "--json", "--rules", str(RULES)]
    command += ["--hands", str(sessions * SESSION_HANDS), "--session", str(SESSION_HANDS)]
    command += ["--seed", str(seed)]
    output = subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout
    *rolls, report = map(json.loads, output.splitlines())
    if len(rolls) != report["rolls"] or report["sessions"] != sessions:
        raise Difference("the trace is incomplete")
    net = sum(replay(case, session) for _, session in groupby(rolls, key=lambda roll: roll["session"]))
    return len(rolls), net


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("program", type=Path, help="the bitcraps binary")
    parser.add_argument("names", nargs="*", help="built-in strategies (default: all)")
    parser.add_argument("--sessions", type=int, default=100, help=f"of {SESSION_HANDS} hands each")
    parser.add_argument("--seed", type=int, default=1)
    arguments = parser.parse_intermixed_args()
    if unknown := set(arguments.names) - {case.name for case in CASES}:
        parser.error(f"no counterpart in crapssim: {', '.join(sorted(unknown))}")
    cases = [case for case in CASES if not arguments.names or case.name in arguments.names]
    equal = 0
    for case in cases:
        try:
            rolls, net = compare(arguments.program, case, arguments.sessions, arguments.seed)
            result = f"equal on {rolls:,} rolls, net {net:+}"
            equal += 1
        except Difference as difference:
            result = f"DIFFERENT: {difference}"
        print(f"{type(case.example).__name__:<22} {case.name:<26} {result}", flush=True)
    print(f"{equal} of {len(cases)} strategies are equal")
    return 0 if equal == len(cases) else 1


if __name__ == "__main__":
    sys.exit(main())
