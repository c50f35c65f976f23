"""Writes the data of 0.4.0, with that release's binaries.

The clocks are set back, so whatever can expire has expired on any date of a check. Only a cheating dealer causes a
receipt of version 4, so that one is a golden file.
"""

import json
import os
import shutil
from datetime import date
from pathlib import Path

from makers.common import OPEN_BETS, PASSPHRASE, begin, deposit, simulations
from makers.v0_3_0 import play, stop_mid_hand
from networks import Night
from product import until
from releases import RELEASED, ROOT, Release

THIRD = Release(RELEASED / "0.3.0")
PLAYERS = "bert", "cora"
# A week after the last block of 0.3.0.
FIRST_NIGHT = date(2026, 11, 4)
STRATEGIES = {
    "phrases": """# Every table phrase.
come-out: 10 pass, parlay twice
take double odds
point: come 10 with 2x odds
point 4: $27 across
point 5: $17 inside except 5
point 6: place the 8 for $12, press one unit
field 5, on a win 6 7
""",
    "dont": "don't pass 10, let it ride once\nlay full odds\n",
}
HANDS = """{"bankroll": 500, "bank": "9007199254740993", "rules": {"odds": 10, "limits": {"line": {"max_win": 18446744073709552000}}}}
{"do": [{"op": "bet", "bet": "pass", "amount": 10, "player": "Zoë Park"}, {"op": "bet", "bet": "field", "amount": 5, "player": "安娜"}], "dice": [2, 2]}
{"do": [{"op": "bet", "bet": "pass_odds", "amount": 100, "player": "Zoë Park"}], "dice": [1, 3]}
"""
SCENARIOS = {
    "scaled": """nodes = 4
rules = 4
players = 2
light = 1
flaw = ["small-capacities", "short-timers", "small-blocks", "small-budgets"]
every = "200ms"
until = "1s"
"""
}


def seat(night, players):
    for name in players:
        night.catch_up(name)
        night.product.call("sit", "1", data=night.at(name))


def friday(product, home, day, bets=OPEN_BETS, rolls=4):
    """The game of 0.3.0 goes on for three nights, under rules 4. The second loses its journal and some rolls: Bert and
    Cora reset their nodes, and Dirk has not yet. After the third the journal is damaged, and the game is restored, but
    not started."""
    print("friday")
    made = THIRD.facts()["made"]["friday"]
    THIRD.unpack(home, tuple(f"friday/{name}/" for name in ("anna", "dirk", *PLAYERS)))
    night, flags = Night(product, f"{home}/friday", made["names"]), made["flags"]
    run, journal = night.run, Path(night.at("anna/journal"))
    begin(night, day, 0, (*flags, "--expires", "3d"), PLAYERS)
    run("anna", "network", "upgrade")
    until(lambda: all(node.get("/v1/changes")["rules"] == 4 for node in night.values()), "rules 4")
    night.reach_epoch(night["anna"].get("/v1/status")["epoch"])
    seat(night, PLAYERS)
    play(night, PLAYERS, rolls)
    night.stop("anna", *PLAYERS)

    begin(night, day, 1, flags, (*PLAYERS, "dirk"))
    seat(night, PLAYERS)
    play(night, PLAYERS, rolls)
    night.catch_up("dirk")
    product.kill_all()
    night.clear()
    shutil.rmtree(journal)
    run("anna", "game", "restore")
    night.host(*flags)
    assert (
        product.call("node", "--listen", "off", data=night.at("dirk")).returncode
        and Path(night.at("dirk/old-branch")).exists()
    )
    for name in PLAYERS:
        run(name, "store", "reset")
        night.start(name, "node")
    seat(night, PLAYERS)
    run("anna", "game", "rebuy", "Cora Müller", "70")
    play(night, PLAYERS, rolls)
    night.stop("anna", *PLAYERS)

    hosting = begin(night, day, 2, flags, PLAYERS)
    assert hosting["night"] == made["nights"] + 3, hosting
    seat(night, PLAYERS)
    play(night, PLAYERS, rolls)
    stop_mid_hand(night, PLAYERS, bets)
    # As PowerShell saves it.
    Path(home, "receipts/friday.json").write_text(
        run("cora", "receipt", f"1:{night.table()['round'] - 1}", "--json"), "utf-16"
    )
    Path(home, "openapi.json").write_text(json.dumps(night["anna"].get("/v1/openapi.json")))
    night.catch_up(*PLAYERS)
    night.stop("anna", *PLAYERS)
    segment = max(journal.glob("*.journal"))
    whole = bytearray(segment.read_bytes())
    whole[-3000] ^= 1
    segment.write_bytes(whole)
    run("anna", "game", "restore")
    assert (journal / "loss-accepted").exists()
    run("newcomer", "key", "card")
    return {"friday": {"names": night.names, "flags": flags, "short_code": hosting["short_code"]}}


def cellar(
    product,
    home,
    day,
    terms=("--private", "--approve", "--buy-in", "800", "--players", "5", "--expires", "2d"),
    rolls=3,
):
    """A new game of two nights, with a bot, a spare key and a sealed identity. It has been exported."""
    print("cellar")
    night, flags = (
        Night(product, f"{home}/cellar", ("hana", "pia"), 47761),
        ("cellar", "--bots", "1", "--betting-time", "0"),
    )
    link = begin(night, day, 0, (*flags, *terms))["link"]
    for name in "pia", "maya":
        night.join(name, link, "--name", name, *(["--light"] if name == "maya" else []), admit="--approve" in terms)
    deposit(night.at("maya"))
    maya = night["maya"].ready["address"]
    seat(night, ["pia"])
    play(night, ["pia"], rolls)
    night.stop("hana", "pia", "maya")
    hosting = begin(night, day, 1, flags, ["pia"])
    seat(night, ["pia"])
    play(night, ["pia"], rolls)
    night.stop("hana", "pia")
    sealed = {"BITCRAPS_PASSPHRASE": PASSPHRASE}
    product.run("key", "seal", data=night.at("hana"), env=sealed)
    exported = product.json("game", "export", "cellar.game", data=night.at("hana"), env=sealed)
    return {
        "cellar": {
            "names": night.names,
            "flags": flags,
            "maya": maya,
            "passphrase": PASSPHRASE,
            "short_code": hosting["short_code"],
            "height": exported["height"],
        }
    }


def files(product, home):
    print("files")
    for kind in "receipt", "genesis":
        shutil.copy(Path(ROOT, f"protocol/src/receipt/golden/4.{kind}"), Path(home, f"receipts/redrawn.{kind}"))
    Path(home, "hands.jsonl").write_text(HANDS, "utf-16", newline="\r\n")
    usual = {}
    for name, text in STRATEGIES.items():
        Path(home, "strategies", name).write_text(text)
        usual[f"strategies/{name}"] = product.json("hand", "simulate", f"strategies/{name}", "--hands", "100,000")[
            "bet_per_hand"
        ]
    return {"strategies": usual}


def make(product, home, day=FIRST_NIGHT):
    for folder in "receipts", "strategies":
        os.mkdir(f"{home}/{folder}")
    facts = friday(product, home, day) | cellar(product, home, day) | files(product, home)
    simulations(product, home, SCENARIOS)
    return facts
