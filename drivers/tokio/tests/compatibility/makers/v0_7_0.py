"""Writes the data of 0.7.0, with that release's binaries.

The first tournament is played with the clocks set back, so whatever can expire has expired on any date of a check. A
copy of the game then plays on a century ahead, so that its tournament and its idempotency keys are always recent.
"""

import json
import shutil
from datetime import date
from pathlib import Path
from typing import Any

from facts import only
from makers.common import begin, simulations
from makers.v0_6_0 import CENTURY_WEEKS, FIRST_NIGHT, copy
from networks import DISK, Season
from product import Product, until
from tours.v0_7_0 import PAYMENTS, PLAYERS, bet_stake, come_out, pay, results, tournament

HOUSE = "--rules", "house.json", "--min", "5", "--betting-time", "0"
FLAGS = "cup", "--as", "anna", "--buy-in", "500", "--private", *HOUSE
FILES = {
    # The house must not roll while a tour compares scores.
    "house.json": '{"shooter_ms": 3600000}\n',
    "settings.toml": 'strict_idempotency = "on"\nisolated = true\nfirst_rules = 5\nbackup_every = "5m"\n',
    "goal.txt": "pass 5\nwin goal 20\n",
}
SCENARIOS = {"newest": 'nodes = 4\nplayers = 1\nbyzantine = 1\nscript = ["older-rules", "named-rules"]\nuntil = "1s"\n'}


def sit(night: Season, name: str) -> None:
    until(lambda: night.product.call("sit", night.game()["table"], data=night.at(name)).returncode == 0, "a seat")


def finished(product: Product, home: str, day: date) -> tuple[Season, dict[str, Any]]:
    """A tournament of three come-outs. Bert bets every stake, Eve skips one, and Lou skips two and gets no place."""
    print("cup")
    night = Season(product, f"{home}/cup", ("anna", *PLAYERS))
    hosting = begin(night, day, 0, (*FLAGS, "--tournament=1", "--first-rules", "5", "--backup", DISK))
    for name in PLAYERS:
        night.join(name, hosting["link"], "--name", name, *(["--light"] if name == "lou" else []))
        sit(night, name)
    night.run("anna", "game", "start")
    until(lambda: not night.game()["paused"], "the end of the lobby")
    for bets in {"eve": "dont_pass", "lou": "pass"}, {}, {"eve": "dont_pass"}:
        come_out(night, {"bert": "pass"} | bets)
    until(lambda: night.game()["round"] is None, "the table closing")
    Path(home, "openapi.json").write_text(json.dumps(night["anna"].get("/v1/openapi.json")))
    night.catch_up("bert", "eve")
    made = {
        "flags": FLAGS,
        "short_code": hosting["short_code"],
        "phrase": product.json("key", "export", data=night.at("anna"))["phrase"],
        "results": results(night.game()["tonight"]),
    }
    night.stop(*night.names)
    copy(night, "anna", night.at("exported"))
    night.run("exported", "game", "export", "cup.game")
    shutil.rmtree(night.at("exported"))
    return night, made


def outdated(night: Season, made: dict[str, Any]) -> None:
    """The game is restored from a disk that lacks its latest `.files`, which leaves `stale-files`."""
    partial = Path(shutil.copytree(f"{night.product.home}/disk", f"{night.product.home}/partial"))
    for path in sorted(partial.glob("*.files"))[1:]:
        path.unlink()
    night.product.run("key", "import", data=night.at("stale"), stdin=made["phrase"])
    night.run("stale", "game", "restore", "--target", "/proc/self/cwd/partial")
    shutil.rmtree(partial)
    assert Path(night.at("stale/stale-files")).exists()


def ahead(season: Season, day: date, made: dict[str, Any]) -> None:
    """A century later, a tournament is stopped after three of its six come-outs, with Bert's next stake on the line."""
    print("ahead")
    product = season.product
    night = Season(product, f"{product.home}/ahead", season.names)
    for name in night.names:
        copy(season, name, night.at(name))
    for name in "eve", "lou":
        shutil.rmtree(season.at(name))
    Path(night.at("lou/bitcraps.toml")).write_text('strict_idempotency = "on"\n')
    begin(night, day, CENTURY_WEEKS, (*FLAGS, "--tournament=2", "--backup", "off"), PLAYERS)
    for name in PLAYERS:
        sit(night, name)
    night.run("anna", "game", "start")
    until(lambda: not night.game()["paused"], "the end of the lobby")
    for bets in {"eve": "dont_pass", "lou": "pass"}, {"lou": "pass"}, {"eve": "pass"}:
        come_out(night, {"bert": "pass"} | bets)
    bet_stake(night, "bert", "pass")
    night.run("anna", "game", "pause")
    made["tournament"] = only(tournament(night), "chips", "stakes", "come_outs", "played", "scores")
    payments(night, made)


def payments(night: Season, made: dict[str, Any]) -> None:
    """Pays a shop from the host's node and the light node, and stops the game. The last payment reaches no validator."""
    made["shop"] = shop = night.product.json("key", "card", data=night.at("shop"))["address"]
    shutil.rmtree(night.at("shop"))
    ids = made["payments"] = {}
    for key in "by the host", "paid":
        ids[key] = pay(night, key, shop)["id"]
    ids["without a key"] = json.loads(night.run("lou", "transfer", shop, PAYMENTS["without a key"][1], "--json"))["id"]
    until(lambda: pay(night, "refused", shop)["error"]["effect"] == "none", "a confirmed refusal")
    night.catch_up("bert", "eve")
    night.stop("lou", "anna", "eve")
    # A light node needs a peer to learn its nonce.
    night.start("lou", "node", "--peers", f"127.0.0.1:{night.port('bert')}")
    until(lambda: night.product.call("balance", data=night.at("lou")).returncode == 0, "a proof")
    pending = pay(night, "pending", shop, "--no-wait")
    assert pending.get("state") == "waiting", pending
    ids["pending"] = pending["id"]
    night.pop("lou").kill()
    night.stop("bert")


def make(product: Product, home: str, day: date = FIRST_NIGHT) -> dict[str, Any]:
    for name, text in FILES.items():
        Path(home, name).write_text(text)
    night, made = finished(product, home, day)
    outdated(night, made)
    ahead(night, day, made)
    simulations(product, home, SCENARIOS)
    return {"cup": made}
