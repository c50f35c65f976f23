"""Writes a release's data with that release's binaries. It needs faketime.

This is the maker of 0.8.0, with that release's flags. The next release's is derived from it.
The makers of earlier releases are in git history.

Most nights are played with the clocks set back, so whatever can expire has expired on any date of a check. A copy of
the game then plays on a century ahead, so that its tournament is always recent.
"""

import shutil
import subprocess
from datetime import date
from pathlib import Path
from typing import Any

from facts import only
from networks import DISK, Season
from product import Product, until
from tours.v0_7_0 import bet_stake, come_out, results, tournament
from tours.v0_8_0 import PASSPHRASE, PLAYERS

FIRST_NIGHT = date(2026, 3, 6)
CENTURY_WEEKS = 5218
HOUSE = "--rules", "house.json", "--min", "5", "--betting-time", "0"
FLAGS = "cup", "--as", "anna", "--buy-in", "500", *HOUSE
RETIRING = 'first_rules = "4"\nstrict_idempotency = "on"\nwithdraw_invalid = "on"\n'
FILES = {
    # The house must not roll while a tour compares scores.
    "house.json": '{"shooter_ms": 3600000}\n',
    "every-setting.toml": """\
profile = "server"
light = "off"
isolated = "off"
listen = "127.0.0.1:47790"
listen_wait = "30s"
peers = ["127.0.0.1:47711", "localhost:47712"]
via = ["https://gateway.example"]
via_roots = "~/roots.pem"
advertise = ["127.0.0.1:47790"]
api = "127.0.0.1:47791"
monitor = "127.0.0.1:47792"
found = ["127.0.0.1:47792"]
web = "127.0.0.1:47793"
web_url = "https://craps.example/"
trusted_proxies = ["127.0.0.0/8"]
link_page = "https://page.example/"
chat = "off"
breaks = "off"
lan = "off"
bluetooth = "off"
adapters = ["hci0"]
frame = 180
links = 32
exchange = "off"
allow = ["peer:1f0c*", "address:127.0.0.1"]
deny = ["address:203.0.113.0/24", "peer:9a*"]
history = "full"
backup = "~/hourly"
backup_every = "5m"
log = "warn,bitcraps=info"
log_format = "logfmt"
remove_dealers = "off"
first_rules = 5
strict_idempotency = "on"
withdraw_invalid = "on"
max_games = 3
session_timeout = "12h"
max_bandwidth_mbps = 50
security = "staging"

[[plugin]]
name = "ledger"
run = ["python3", "ledger.py"]
rights = ["read"]
enabled = false
""",
}
SCENARIOS = {"newest": 'nodes = 4\nplayers = 1\nbyzantine = 1\nstrategy = "equivocate"\nrolls = 1\n'}


def clock(offset: str) -> dict[str, str]:
    """The variables that move a program's wall clock."""
    library = subprocess.check_output(["faketime", "-m", "-f", "+0", "printenv", "LD_PRELOAD"], text=True).strip()
    return {"LD_PRELOAD": library, "FAKETIME": offset, "FAKETIME_DONT_FAKE_MONOTONIC": "1", "NO_FAKE_STAT": "1"}


def begin(night: Season, week: int, *flags: str) -> Any:
    """Starts a night some weeks after the first, and waits for its first automatic backup."""
    night.product.environment |= clock(f"{(FIRST_NIGHT - date.today()).days + 7 * week:+}d")

    def backups() -> set[Path]:
        return set(Path(night.at(night.names[0])).glob("game-backups/*.backup"))

    before, hosting = backups(), night.host(*flags)
    until(lambda: backups() - before, "an automatic backup")
    return hosting


def copy(night: Season, name: str, to: str) -> None:
    shutil.copytree(night.at(name), to, ignore=shutil.ignore_patterns("*.sock", "history.redb", "audit"))


def start_play(night: Season) -> None:
    """Seats the players, and ends the lobby."""
    for name in PLAYERS:
        if name not in night:
            night.start(name, "node")
        until(
            lambda name=name: night.product.call("sit", night.game()["table"], data=night.at(name)).returncode == 0,
            f"a seat for {name}",
        )
    night.run("anna", "game", "start")
    until(lambda: not night.game()["paused"], "the end of the lobby")


def play_tournament(night: Season) -> dict[str, Any]:
    """Plays three come-outs, and saves the proof from a guest's node. Lou skips two, and gets no place."""
    start_play(night)
    for bets in {"eve": "dont_pass", "lou": "pass"}, {}, {"eve": "dont_pass"}:
        come_out(night, {"bert": "pass"} | bets)
    until(lambda: night.game()["round"] is None, "the table closing")
    night.catch_up("bert", "eve")
    call = "standings", "--export", f"{night.game()['night']}.night"
    until(lambda: night.product.call(*call, data=night.at("bert")).returncode == 0, "a guest's proof")
    return results(night.game()["tonight"])


def cup(product: Product, home: str) -> tuple[Season, dict[str, Any]]:
    """A public game with a tournament on the ordinary terms and, six weeks later, one on the fair terms. Starts in
    between give its second disk pairs of cumulative backups."""
    print("cup", flush=True)
    night, flags = Season(product, f"{home}/cup", ("anna", *PLAYERS)), (*FLAGS, "--backup", DISK)
    hosting = begin(night, 0, *flags, "--tournament=1")
    for name in PLAYERS:
        night.join(name, hosting["link"], "--name", name, *(["--light"] if name == "lou" else []))
    made = {"flags": FLAGS, "short_code": hosting["short_code"], "results": [play_tournament(night)]}
    night.stop(*night.names)
    for week in 1, 2:
        product.environment |= clock(f"{(FIRST_NIGHT - date.today()).days + 7 * week:+}d")
        before = len(list(Path(home).glob("disk/*.backup")))
        night.start("anna", "node", "--backup", DISK)
        until(lambda before=before: len(list(Path(home).glob("disk/*.backup"))) >= before + 2, "a pair of backups")
        night.run("anna", "transfer", "bert", week)
        night.stop("anna")
    begin(night, 6, *flags, "--tournament=1", "--fair")
    made["results"].append(play_tournament(night))
    night.run("bert", "receipt", f"{night.game()['table']}:1", "--out", "cup.receipt")
    made["phrase"] = product.json("key", "export", data=night.at("anna"))["phrase"]
    night.stop(*night.names)
    return night, made


def ahead(season: Season, made: dict[str, Any]) -> None:
    """A century later, a tournament on the ordinary terms is stopped after its first come-out, with Bert's next stake
    on the line."""
    print("ahead", flush=True)
    night = Season(season.product, f"{season.product.home}/ahead", season.names)
    for name in night.names:
        copy(season, name, night.at(name))
    for name in "eve", "lou":
        shutil.rmtree(season.at(name))
    begin(night, CENTURY_WEEKS, *FLAGS, "--tournament=1", "--backup", "off")
    start_play(night)
    come_out(night, {"bert": "pass", "eve": "dont_pass", "lou": "pass"})
    bet_stake(night, "bert", "pass")
    night.run("anna", "game", "pause")
    made["tournament"] = only(tournament(night), "chips", "stakes", "come_outs", "played", "scores")
    night.catch_up("bert", "eve")
    night.stop(*night.names)


def cellar(product: Product, home: str) -> dict[str, Any]:
    """A private game that was founded on rules 4 by name, with a crapless table, open bets, and a link whose time has
    no unit. Its sealed key is exported in both ways."""
    print("cellar", flush=True)
    night = Season(product, f"{home}/cellar", ("hana", "pia"), 47761)
    flags = "cellar --private --first-rules 4 --rules crapless --min 5 --betting-time 0 --expires 120"
    hosting = begin(night, 0, *flags.split())
    night.join("pia", hosting["link"], "--name", "pia")
    for call in "sit 1", "bet 1 pass 10", "bet 1 place:6 12":
        night.run("pia", *call.split())
    night.stop(*night.names)
    Path(night.at("hana/bitcraps.toml")).write_text(RETIRING)
    for export in "sealed.game", "encrypted.game --encrypt":
        copy(night, "hana", night.at("left"))
        for call in "key seal", f"game export {export}":
            product.run(*call.split(), data=night.at("left"), env={"BITCRAPS_PASSPHRASE": PASSPHRASE})
        shutil.rmtree(night.at("left"))
    return {"short_code": hosting["short_code"]}


def simulations(product: Product, home: str) -> None:
    print("simulations", flush=True)
    sim = product.beside("bitcraps-sim")
    Path(home, "sim").mkdir()
    for name, text in SCENARIOS.items():
        Path(home, f"sim/{name}.toml").write_text(text)
        report = sim.run("run", f"sim/{name}.toml", "--save", f"sim/{name}.sim", "--json")
        Path(home, f"sim/{name}.json").write_text(report + "\n")


def make(product: Product, home: str) -> dict[str, Any]:
    for name, text in FILES.items():
        Path(home, name).write_text(text)
    night, made = cup(product, home)
    ahead(night, made)
    private = cellar(product, home)
    simulations(product, home)
    return {"cup": made, "cellar": private}
