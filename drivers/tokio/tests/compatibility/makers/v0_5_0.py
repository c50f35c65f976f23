"""Writes the data of 0.5.0, with that release's binaries.

The clocks are set back, so whatever can expire has expired on any date of a check. The dice must let a player break
even; otherwise an assertion fails, and the recording has to be repeated.
"""

import json
import os
import shutil
import time
from datetime import date
from pathlib import Path

from makers.common import begin, deposit, simulations
from networks import DISK, Season
from product import until
from tours.base import SWARM

FIRST_NIGHT = date(2025, 1, 3)
PASTED = {
    "rules.json": """```jsonc
{
  "comment": "As posted at the table",
  "odds": "2.5x",     // behind the line
  "max_seats": "8",   # in quotes
  /* a block */ "field": {"two": "double", "twelve": "Triple"},
  "hardways": {"four_ten": "8-for-1", "six_eight": "Pays 9½ to 1",},
}
```
""",
    "hands.jsonl": """// A note.
{"bankroll": "500", "note": "the first hand", "rules": {"limits": {"line": {"max_win": 9007199254740992}}},}
{"do": [{"op": "bet", "bet": "pass", "amount": "10"}, {"op": "bet", "bet": "field", "amount": 5.0},], "dice": [5, 6]}
""",
    "settings.toml": "```toml\nProfile\u00a0=\u00a0“Mobile”\nhistory = \"FULL\"\nlog-format = ‘JSON’\nchat = 'Off '\n```\n",
}
# Each new phrase, and the same in the words of earlier releases.
STRATEGIES = {
    "steps": (
        "```\n1. pass 10, on a win 1-3-2-6\n2) $5 horn high yo\nStep 3: field 1, martingale\n```\n",
        "pass 10, on a win 3x 2x 6x, then repeat\nhorn high 11 5\nfield 1, double on a loss\n",
    ),
    "systems": (
        "pass 25, on a win 1,250\nfield 5, D’Alembert\n",
        "pass 25, on a win 1250\nfield 5, on a loss add 5, on a win subtract 5\n",
    ),
}
SCENARIOS = {"newest": 'nodes = 4\nplayers = 1\nevery = "200ms"\nuntil = "1s"\n'}


def roll(night, shooter):
    """The next roll, or the closing of the table."""
    game = night.game()

    def call(*words):
        night.product.call(words[0], game["table"], *words[1:], "--round", game["round"], data=night.at(shooter))

    def is_rolled():
        call("ready")
        call("roll")
        time.sleep(0.3)
        return night.game()["round"] != game["round"]

    night.catch_up(shooter)
    call("bet", "pass", 5)
    call("bet", "field", 3)
    until(is_rolled, "a roll")


def finish(night, shooter):
    while night.game()["round"]:
        roll(night, shooter)


def club(
    product, home, day, terms=("--private", "--buy-in", "400", "--rolls", "4", "--rebuys", "1"), goal=900, rebuys=2
):
    """A season of three nights, backed up to a second disk. The first reaches its goal: Eve breaks even, Maya never
    bets, and Lars comes too late. The third is a rematch, and is stopped in a break. There is a copy of the directory
    from after the first, and an export."""
    print("club")
    night = Season(product, f"{home}/club", ("anna", "bert"))
    run, flags = night.run, ("club", "--as", "anna", "--betting-time", "0", "--backup", DISK, *terms)
    link = begin(night, day, 0, (*flags, "--remove-dealers", "off"))["link"]
    for name in "bert", "eve", "maya":
        night.join(
            name, link, "--name", name, *([] if name in night.names else ["--light"]), admit="--approve" in terms
        )
    deposit(night.at("maya"))
    maya = night["maya"].ready["address"]
    run("bert", "sit", "1")
    for call in "sit 1", "bet 1 pass 5", "bet 1 dont_pass 5":
        run("eve", *call.split())
    while any(bet["player"] == night["eve"].get("/v1/status")["peer"] for bet in night.table()["bets"]):
        product.call("ready", "1", data=night.at("eve"))
        roll(night, "bert")
        if not night.game()["round"]:
            break
    product.call("stand", "1", data=night.at("eve"))
    finish(night, "bert")
    until(lambda: '"closed":{' in Path(night.at("anna/nights")).read_text(), "the results being recorded")
    night.join("lars", link, "--name", "lars", "--light", admit="--approve" in terms)
    run("anna", "game", "rebuy", "bert", "30")
    rows = {row["player"]["called"]: row for row in night.game()["tonight"]["players"]}
    assert rows["eve"]["net"] == 0 and rows["eve"]["place"] and not rows["maya"]["place"] and "lars" not in rows, rows
    night.stop(*list(night))
    shutil.copytree(night.at("anna"), night.at("old"), ignore=shutil.ignore_patterns("*.sock", "history.redb"))

    begin(night, day, 1, flags, ["bert"])
    run("anna", "game", "bots", "1")
    until(lambda: night.table()["seats"], "the bot sitting down")
    run("anna", "game", "bots", "0")
    until(lambda: not night.table()["seats"], "the bot leaving")
    run("bert", "sit", "2")
    finish(night, "bert")
    for call in "again", f"goal {goal}", f"rebuys {rebuys}":
        run("anna", "game", *call.split())
    run("bert", "sit", "3")
    while not night.table()["point"]:
        roll(night, "bert")
    run("bert", "break")
    plan = night.game()["plan"]
    run("bert", "receipt", "3:1", "--out", "club.receipt")
    Path(home, "openapi.json").write_text(json.dumps(night["anna"].get("/v1/openapi.json")))
    hosting = night["anna"].ready
    night.stop("anna", "bert")

    created = product.json("backup", "create", "--full", "--target", "kept", data=night.at("anna"))
    for kind in ".backup", ".files":
        Path(home, "kept", created["name"]).with_suffix(kind).rename(Path(home, "kept", "before-upgrade" + kind))
    shutil.copytree(night.at("anna"), night.at("left"), ignore=shutil.ignore_patterns("*.sock", "history.redb"))
    run("left", "game", "export", "club.game")
    for name in "left", "eve", "maya", "lars":
        shutil.rmtree(night.at(name))
    return {
        "club": {
            "names": night.names,
            "flags": flags,
            "link": link,
            "maya": maya,
            "plan": plan,
            "short_code": hosting["short_code"],
            "phrase": product.json("key", "export", data=night.at("anna"))["phrase"],
        }
    }


def partners(product, home, day, names=("hana", "ben")):
    """Several validators that have jumped together after a restart, and were then killed."""
    print("partners")
    night = Season(product, f"{home}/partners", names, 47761)
    link = begin(night, day, 0, ("partners",))["link"]
    for name in names[1:]:
        night.join(name, link, "--name", name, "--validate")
    until(lambda: len(night[names[0]].get("/v1/changes")["applicants"]) == len(names) - 1, "the applications")
    night.run(names[0], "network", "confirm", *names[1:])
    night.reach_epoch(2)
    night.stop(*names)
    night.start_validators()
    until(lambda: night[names[0]].get("/v1/status")["view"] > 2**50, "a jump")
    night.run(names[0], "transfer", names[1], "7")
    night.catch_up(*names)
    product.kill_all()
    return {"partners": {"names": names}}


def runs(product, home):
    """Beside a passed run: one that goes back in time, one that lacks a requested event, and the shards of a swarm."""
    simulations(product, home, SCENARIOS)
    sim = product.beside("bitcraps-sim")
    os.mkdir(f"{home}/sim/more")
    sim.run("run", "--nodes", "1", "--players", "1", "--flaw", "rollback", "--save", "sim/more/rollback.sim")
    assert (
        sim.call(
            "run",
            "--strategy",
            "bad-shares",
            "--dice-key",
            "dealer",
            "--players",
            "1",
            "--until",
            "1s",
            "--save",
            "sim/more/incomplete.sim",
        ).returncode
        == 14
    )
    for shard in 0, 1:
        sim.run(*SWARM, "--shard", f"{shard}/2", "--json", f"sim/more/{shard}.jsonl")


def make(product, home, day=FIRST_NIGHT):
    for name, text in PASTED.items():
        Path(home, name).write_text(text, "utf-8")
    os.mkdir(f"{home}/strategies")
    for name, (text, plain) in STRATEGIES.items():
        Path(home, "strategies", name).write_text(text, "utf-8")
        Path(home, "strategies", f"{name}.plain").write_text(plain, "utf-8")
    facts = club(product, home, day) | partners(product, home, day)
    runs(product, home)
    return facts
