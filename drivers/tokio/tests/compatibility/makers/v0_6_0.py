"""Writes the data of 0.6.0, with that release's binaries.

The clocks are set back, so whatever can expire has expired on any date of a check. A copy of the season then plays on
a century ahead, so that its last night is always recent.
"""

import json
import os
import shutil
from datetime import date
from pathlib import Path

from makers.common import PASSPHRASE, begin, clock, simulations
from makers.v0_5_0 import finish, roll
from networks import DISK, Season
from product import until
from tours.base import SWARM
from tours.v0_6_0 import RUNS

FIRST_NIGHT = date(2025, 3, 7)
CENTURY_WEEKS = 5218
# A node takes a clock from before 2026 for one that was never set.
CORRECTED = date(2026, 2, 6)
FILES = {
    "settings.toml": 'breaks = false\nremove_dealers = "off"\nlisten_wait = "90s"\nbackup = "off"\n'
    'allow = ["address:2001:db8::/32"]\ndeny = ["address:192.0.2.0/24", "address:::ffff:198.51.100.7"]\n',
    "hands.jsonl": '[{"bankroll": 500, "note": null, "rules": {"odds": "2 1/2x"}},\n'
    '{"do": [{"op": "bet", "bet": "pass", "amount": 10}, {"op": "bet", "bet": "field", "amount": 1.000}], "dice": "2x3"} /* the point */, '
    '{"do": [{"op": "bet", "bet": "pass_odds", "amount": 20}, {"op": "bet", "bet": "pass_odds", "amount": 10}], "dice": [1, 4]}]\n',
}
SCENARIOS = {
    "newest": 'nodes = 4\nrules = 5\nplayers = 1\nscale = ["short-timers"]\nscheduler = "windows"\nevery = "200ms"\nuntil = "1s"\n'
}


def copy(night, name, to):
    shutil.copytree(night.at(name), to, ignore=shutil.ignore_patterns("*.sock", "history.redb", "audit"))


def send(night, chips):
    night.run("eve", "transfer", "bert", chips)
    until(lambda: chips in recorded(night).get("received", {}).values(), "the chips being noticed")


def recorded(night):
    return json.loads(Path(night.at("anna/nights")).read_text().splitlines()[1])["tonight"]["results"]


def close(night):
    finish(night, "bert")
    until(lambda: recorded(night)["closed"] is not None, "the results being recorded")


def league(product, home, day, terms=("--private", "--buy-in", "600", "--rolls", "40", "--rebuys", "1"), gift=70):
    """Two nights with lobbies. In the first, Bert receives chips, and Eve first bets in the last hand. The second has
    equal chips."""
    print("league")
    night = Season(product, f"{home}/league", ("anna", "bert", "eve"))
    run, flags = night.run, ("league", "--as", "anna", "--betting-time", "0", "--lobby", "--breaks", "off", *terms)
    hosting = begin(night, day, 0, (*flags, "--backup", DISK, "--remove-dealers", "off"))
    for name in "bert", "eve":
        night.join(name, hosting["link"], "--name", name, admit="--approve" in terms)
    for late in "eve", None:
        run("bert", "sit")
        if late:
            send(night, gift)
        run("anna", "game", "start")
        while not night.table()["point"]:
            roll(night, "bert")
        run("bert", "receipt", night.game()["round"] - 1, "--out", f"{night.game()['night']}.receipt")
        run("anna", "game", "last-hand")
        if late:
            until(lambda: recorded(night).get("contenders"), "the end of the count")
            for call in "sit", "bet field 9", "ready":
                run(late, *call.split())
            roll(night, "bert")
            product.call("stand", data=night.at(late))
        close(night)
        if late:
            run("anna", "game", "again", "--equal-chips")
    Path(home, "openapi.json").write_text(json.dumps(night["anna"].get("/v1/openapi.json")))
    night.catch_up(*night)
    night.stop(*night.names)
    made = {
        "names": night.names,
        "flags": flags,
        "link": hosting["link"],
        "short_code": hosting["short_code"],
        "passphrase": PASSPHRASE,
        "phrase": product.json("key", "export", data=night.at("anna"))["phrase"],
    }
    return night, made


def exports(night):
    """Both kinds of export. The directory that the encrypted one left stays."""
    sealed = {"BITCRAPS_PASSPHRASE": PASSPHRASE}
    for name in "plain", "left":
        copy(night, "anna", night.at(name))
    night.run("plain", "game", "export", "plain.game")
    for call in "key seal", "game export encrypted.game --encrypt", "key unseal":
        night.product.run(*call.split(), data=night.at("left"), env=sealed)
    shutil.rmtree(night.at("plain"))


def doubt(night, made):
    """The game is restored without `.files`, and started without its second disk. A copy of that then gets the `.files`
    after all."""
    product = night.product
    bare = shutil.copytree(f"{product.home}/disk", f"{product.home}/bare", ignore=shutil.ignore_patterns("*.files"))
    product.run("key", "import", data=night.at("doubt"), stdin=made["phrase"])
    night.run("doubt", "game", "restore", "--target", "/proc/self/cwd/bare")
    shutil.rmtree(bare)
    alone = Season(product, night.folder, ("doubt", "recovered"))
    alone.host()
    alone.stop("doubt")
    copy(night, "doubt", night.at("recovered"))
    night.run("recovered", "game", "restore", "--target", DISK)
    alone.start("recovered", "node").stop()
    assert all(
        Path(night.at(name)).exists()
        for name in ("doubt/privacy-unknown", "recovered/nights.recovered", "recovered/game-backups.skipped")
    )


def ahead(season, day, made):
    """A century later, a rematch with equal chips is stopped in its lobby: Bert has come, and Eve has not. Bert then
    joins with Bluetooth."""
    product = season.product
    night = Season(product, f"{product.home}/ahead", season.names)
    for name in night.names:
        copy(season, name, night.at(name))
    shutil.rmtree(season.at("eve"))
    begin(night, day, CENTURY_WEEKS, (*made["flags"], "--backup", "off"), night.names[1:])
    night.run("bert", "sit")
    night.run("anna", "game", "rebuy", "bert", "300")
    night.run("anna", "game", "last-hand")
    close(night)
    night.run("eve", "transfer", "bert", "11")
    night.run("anna", "game", "again", "--lobby", "--equal-chips")
    night.run("bert", "sit")
    until(lambda: night.game()["plan"]["arrivals"] and recorded(night).get("received"), "an arrival with a head start")
    made["equal_chips"] = night.game()["plan"]["equal_chips"]
    night.catch_up(*night)
    night.stop(*night.names)
    # A build without Bluetooth stores the ticket, and ends.
    product.call("join", made["link"], "--bluetooth", "on", "--listen", "off", data=night.at("bert"))
    assert Path(night.at("bert/bluetooth-ticket")).exists() and not Path(night.at("anna/timeline")).exists()


def correct(product, made):
    """A copy of that host runs with the clock set back, which gives it a `timeline`."""
    night = Season(product, f"{product.home}/ahead", ["corrected"])
    copy(night, "anna", night.at("corrected"))
    product.environment |= clock(f"{(CORRECTED - date.today()).days:+}d")
    night.host(*made["flags"])
    until(Path(night.at("corrected/timeline")).exists, "a timeline")
    night.stop("corrected")


def quorum(product, home, day, names=("hana", "ben", "cy", "dot"), restores=2):
    """Four validators, of which the last is silent from the start, so that timers of rules 5 end the stages of the dice
    key. The others are restored and jump together. After the last restore each has run alone, and is in doubt."""
    print("quorum")
    product.environment |= clock(f"{(day - date.today()).days:+}d")
    night = Season(product, f"{home}/quorum", names, 47761)
    first, active = names[0], names[:-1]
    night.run(
        first,
        "network",
        "new",
        "--name",
        "quorum",
        *(word for name in names for word in ("--validator", night.run(name, "key", "card"))),
    )
    shutil.rmtree(night.at(names[-1]))
    for name in active:
        night.start(
            name,
            "node",
            "--genesis",
            night.at(f"{first}/genesis"),
            "--peers",
            ",".join(f"127.0.0.1:{night.port(it)}" for it in active if it != name),
        )
    night.reach_epoch(1)
    for left in reversed(range(restores)):
        until(
            lambda left=left: (
                product.call(
                    "transfer", night[names[1]].ready["address"], "7", "--idempotency-key", left, data=night.at(first)
                ).returncode
                == 0
            ),
            "a transfer",
        )
        night.catch_up(*active)
        view = night[first].get("/v1/status")["view"]
        night.stop(*active)
        for name in active:
            phrase = product.json("key", "export", data=night.at(name))["phrase"]
            night.run(name, "backup", "create", "--full", "--target", "lost")
            shutil.rmtree(night.at(name))
            product.run("key", "import", data=night.at(name), stdin=phrase)
            night.run(name, "backup", "restore", "--target", "lost")
            shutil.rmtree(f"{home}/lost")
            night.start(name, "node", "--accept-lost-journal")
            if not left:
                night.stop(name)
    assert restores == 1 or view > 2**50
    return {"quorum": {"names": active, "view": view}}


def runs(product, home):
    """Beside a passed run in windows: the new scripts, a failed run, and one shard of two."""
    simulations(product, home, SCENARIOS)
    sim = product.beside("bitcraps-sim")
    os.mkdir(f"{home}/sim/more")
    for name, (flags, code) in RUNS.items():
        assert sim.call("run", *flags.split(), "--save", f"sim/more/{name}.sim").returncode == code, name
    sim.run(*SWARM, "--shard", "0/2", "--json", "sim/more/0.jsonl")


def make(product, home, day=FIRST_NIGHT):
    for name, text in FILES.items():
        Path(home, name).write_text(text)
    night, made = league(product, home, day)
    exports(night)
    doubt(night, made)
    ahead(night, day, made)
    correct(product, made)
    facts = {"league": made} | quorum(product, home, day)
    runs(product, home)
    return facts
