"""Writes the data of 0.2.0, with that release's binaries."""

import contextlib
import json
import shutil
import socket
from pathlib import Path

from makers.common import OPEN_BETS
from makers.v0_1_0 import SETTINGS
from networks import Network
from product import until
from releases import RELEASED, Release
from tours.v0_2_0 import BANNED

MORE_SETTINGS = """monitor = "127.0.0.1:47792"
web = "127.0.0.1:47793"
web_url = "https://craps.example/"
found = ["127.0.0.1:47792"]
chat = false
security = "staging"
max_games = 3
session_timeout = "12h"
max_bandwidth_mbps = 50
log_format = "logfmt"
"""
PLUGINS = """[[plugin]]
name = "gambler"
run = ["sh", "-c", "echo $WORD > word; exec cat > events.jsonl"]
rights = ["read", "play", "chat"]
budget = 300
environment = { WORD = "boxcars" }

[[plugin]]
name = "reader"
run = ["sh", "-c", "exec cat > /dev/null"]

[[plugin]]
name = "resting"
run = ["true"]
enabled = false
"""
STRATEGY = """# Every kind of line.
pass 10
come 10, at most 2
don't come 5, at most 1
point: place 6 12, $5 on field
come-out: hard 8 1
odds come 2x
odds pass 20
"""
# Who leaves and who joins: one is replaced, one joins, only the dice key is new, two make way for one.
CHANGES = (["bert"], ["emil"]), ([], ["fern"]), ([], []), (["cora", "dirk"], ["gust"])


def club(product, home, founders=("anna", "bert", "cora", "dirk"), changes=CHANGES, bets=OPEN_BETS, table=()):
    """A network whose validators changed while Pia played. Anna stays and Bert leaves; Sam and Sue slept through it
    all."""
    print("club")
    heirs = [name for _, join in changes for name in join]
    network = Network(product, f"{home}/club", [*founders, *heirs, "pia", "lou", "sam", "sue"])
    run, validators = network.run, list(founders)
    run(
        "anna",
        "network",
        "new",
        "--name",
        "club",
        *(word for name in founders for word in ("--validator", run(name, "key", "card"))),
    )
    for name in founders:
        network.start(name, "node", "--genesis", network.at("anna/genesis"), *network.bootstrap_flags(name))
    until(lambda: network["anna"].get("/v1/status")["epoch"], "the first epoch")
    run("anna", "table", "open", "hall", "200000", "--betting-time", "0", "--odds", "5x", *table)
    run("anna", "table", "open", "corner", "90000", "--betting-time", "0", "--max", "2000")
    Path(network.at("pia")).mkdir(0o700)
    Path(network.at("pia/bitcraps.toml")).write_text(PLUGINS)
    for name in (*heirs, "pia", "lou", "sam", "sue"):
        network.start(
            name, "join", run("anna", "invite", "--chips", "9000"), *(["--light"] if name in ("lou", "sue") else [])
        )
    for name in (*founders, *heirs, "pia", "lou"):
        run(name, "name", {"pia": "Pia Müller"}.get(name, name))
    addresses = {name: network[name].ready["address"] for name in network.names}
    tickets = {"early": run("anna", "invite", "--chips", "70", "--table", "1")}
    network.stop("sam", "sue")
    run("pia", "sit", "1")
    Path(home, "receipts").mkdir()
    rounds = []

    def play():
        for _ in range(3):
            product.call("bet", "1", "come", "5", data=network.at("pia"))
            round = network.throw("pia", 1)["roll"]["round"]
        rounds.append(round)
        run("pia", "receipt", f"1:{round}", "--out", f"{home}/receipts/{round}.receipt")
        run("anna", "backup", "create", "--target", f"{home}/backups")

    play()
    with network["pia"].open("GET", "/v1/events?snapshot") as lines:
        bookmark = json.loads(lines.readline())["event_id"]
    for leave, join in changes:
        network.change(validators, leave, join)
        validators = [name for name in validators if name not in leave] + join
        play()
        network.stop(*leave)
    # A snapshot in a later epoch, and a backup that has it.
    run(heirs[0], "store", "snapshot")
    run(heirs[0], "backup", "create", "--full", "--target", f"{home}/late-backups")
    # A plugin that has lost some of its budget, and has no bet up.
    before = network.balance("pia")
    run("pia", "sit", "2")
    while (corner := network["pia"].get("/v1/tables/2"))["bets"] or network.balance("pia") >= before:
        for bet in ("pass", "any_seven") if corner["point"] is None else ():
            assert network.outcome("pia/plugins/gambler", "bet", "2", bet, "3") == "final"
        product.roll(network.at("pia"), 2)
    left = 300 + network.balance("pia") - before
    run("pia", "stand", "2")
    run("lou", "transfer", addresses["pia"], "11")
    run("pia", "table", "fund", "1", "9", "--gift")
    run("anna", "table", "draw", "1", "4")
    tickets["late"] = run("anna", "invite", "--chips", "80")
    # Nobody approves it.
    run(validators[-1], "network", "change", "--add", run("sam", "key", "card"))
    while not network["pia"].get("/v1/tables/1")["point"]:
        network.throw("pia", 1)
    for bet, amount in (*bets, ("odds:pass", 10), ("come", 5)):
        product.call("bet", "1", bet, amount, data=network.at("pia"))
    run("pia", "down", "1", "place:6", "6")
    Path(home, "receipts/last.json").write_text(run("pia", "receipt", f"1:{rounds[-1]}", "--anybody", "--json") + "\n")
    Path(home, "header").write_text(run("anna", "network", "header") + "\n")
    Path(home, "hands.jsonl").write_text(run("anna", "hand", "export", "1") + "\n")
    run("lou", "balance")
    network[validators[-1]].kill()
    network.stop("lou", "pia", *validators[1:-1])
    status = network["anna"].get("/v1/status")
    network.stop("anna")
    phrases = {
        place: product.json("key", "export", data=network.at(name))["phrase"]
        for place, name in (("backups", "anna"), ("late-backups", heirs[0]))
    }
    product.run("key", "import", data=network.at("short"), stdin=phrases["late-backups"])
    product.run("backup", "restore", "--target", f"{home}/late-backups", data=network.at("short"))
    ban(network)
    for name in set(founders) - {"bert", *validators}:
        shutil.rmtree(network.at(name))
    return {
        "club": {
            **{key: status[key] for key in ("height", "state_root", "epoch")},
            "names": network.names,
            "validators": validators,
            "addresses": addresses,
            "tickets": tickets,
            "rounds": rounds,
            "bookmark": bookmark,
            "left": left,
            "phrases": phrases,
        }
    }


def ban(network):
    """Makes Bert's node ban an address that sends an invalid handshake."""
    node = network.start("bert", "node")

    def is_banned():
        with (
            contextlib.suppress(OSError),
            socket.create_connection(("127.0.0.1", network.port("bert")), 5, (BANNED, 0)) as caller,
        ):
            caller.sendall(b"\0\0\0\5hello")
            caller.recv(1)
        return node.get("/v1/status")["bans"]

    until(is_banned, "a ban")
    network.stop("bert")


def cellar(product, home):
    """The private network of 0.1.0, which went on to the second rules and to one more key while Cleo was away."""
    print("cellar")
    names = "anna", "bert", "cora", "dirk", "cleo"
    Release(RELEASED / "0.1.0").unpack(home, tuple(f"private/{name}/" for name in names))
    network = Network(product, f"{home}/private", names, 47721)
    for name in names[:4]:
        network.start(name, "node", *network.bootstrap_flags(name))
    for name in names[:4]:
        network.run(name, "network", "upgrade")
    network.reach_epoch(1)
    network.run("anna", "name", "anna")
    network.run("bert", "sit", "1")
    network.throw("bert", 1)
    key = product.json("network", "rotate", data=network.at("anna"))["id"]
    until(lambda: network["bert"].get("/v1/status")["private"]["pending"], "hearing of a new key")
    network.run("bert", "network", "endorse", key)
    until(lambda: {network[name].get("/v1/status")["private"]["version"] for name in names[:4]} == {2}, "a new key")
    ticket = network.run("anna", "invite", "--chips", "30")
    network.stop(*names[:4])
    return {"cellar": {"names": names, "ticket": ticket}}


def make(product, home):
    Path(home, "every-setting.toml").write_text(
        SETTINGS.replace('"32"', "32").replace('"hourly"', '"~/hourly"') + MORE_SETTINGS
    )
    Path(home, "strategy").write_text(STRATEGY)
    return club(product, home) | cellar(product, home)
