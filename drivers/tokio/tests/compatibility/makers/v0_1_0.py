"""Writes the data of 0.1.0, with that release's binaries."""

import contextlib
import json
import os
import shutil
import signal
import subprocess
import time
from pathlib import Path

from makers.common import OPEN_BETS, PASSPHRASE
from product import Api, until

SETTINGS = """# Every setting there is.
profile = "desktop"
listen = "127.0.0.1:47790"
peers = ["127.0.0.1:47711", "localhost:47712"]
advertise = ["127.0.0.1:47790"]
api = "127.0.0.1:47791"
lan = "off"
bluetooth = "off"
adapters = ["hci0", "hci1"]
frame = "180"
links = "32"
exchange = "off"
allow = ["peer:1f0c*", "address:127.0.0.1"]
deny = ["address:203.0.113.*", "peer:9a*"]
history = "full"
light = "off"
backup = "hourly"
log = "warn,bitcraps=info"
"""
# Every field differs from the standard profile.
RULES = {
    "preset": "standard",
    "overrides": {
        "bar": "two",
        "odds": {"two_twelve": "1:1", "three_eleven": "1:1", "four_ten": "2:1", "five_nine": "2:1", "six_eight": "5:2"},
        "dont_odds": {"six_eight": "3:1"},
        "place": {"four_ten": "8:5"},
        "place_to_lose": {"six_eight": "3:4"},
        "big": "7:6",
        "vig": {"when": "upfront", "rate": "1:20", "rounding": "exact", "minimum": 1},
        "put_is_contract": False,
        "field": {"two": "3:1", "twelve": "2:1", "five_for_nine": True},
        "hardways": {"four_ten": "6:1", "six_eight": "8:1"},
        "props": {
            "any_seven": "3:1",
            "two_twelve": "29:1",
            "three_eleven": "14:1",
            "any_craps": "6:1",
            "low_high": "4:1",
        },
        "hops": {"easy": "14:1", "hard": "29:1"},
        "sides": {
            "fire": {"pays": {"4": "10:1", "5": "200:1", "6": "1500:1"}, "at_once": True},
            "small": "30:1",
            "tall": "30:1",
            "all": "150:1",
            "twice_as_hard": {"on": "one_hardway", "pays": "12:1"},
            "ride_the_line": {"3": "1:1", "5": "4:1", "8": "20:1"},
            "repeater": {"six_eight": {"times": 6, "pays": "89:1"}},
        },
        "exact_units": True,
        "works_on_come_out": {"place": True, "hardways": True, "dont_come_odds": False},
        "stays_after_win": {"place": False, "big": False},
        "limits": {
            "line": {"min": 5, "max": 5000},
            "sides": {"min": 1, "max": 100, "max_win": 100000, "max_win_of_all": 200000},
        },
        "window_blocks": 3,
        "window_ms": 0,
        "shooter_ms": 30000,
        "max_seats": 8,
        "max_bets": 64,
    },
}


def dev(product, home):
    """A network of four that played thirty rolls and was stopped."""
    print("dev")
    summary = json.loads(
        product.run("dev", "--rolls", "30", "--state", f"{home}/dev", "--receipts", f"{home}/receipts", "--json")
    )
    return {"dev": {key: summary[key] for key in ("rolls", "height", "state_root", "chips", "validators")}}


def killed(product, home):
    """A network whose processes were killed during play."""
    print("killed")
    state, copy = f"{home}/killed", f"{home}/copy"
    process = subprocess.Popen(
        [product.binary, "dev", "--processes", "--rolls", "100000", "--state", state],
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        cwd=home,
        env=product.environment,
    )

    def final():
        with contextlib.suppress(OSError):
            return (height := Api(f"{state}/node-0").get("/v1/status")["height"]) > 150 and height

    until(final, "a network that plays")
    nodes = [
        int(pid)
        for task in Path(f"/proc/{process.pid}/task").iterdir()
        for pid in (task / "children").read_text().split()
    ]
    assert len(nodes) == 4, nodes
    seen = final()
    for pid in (*nodes, process.pid):
        os.kill(pid, signal.SIGKILL)
    process.wait()
    # 0.1.0 refuses the first transaction of a node that was killed while one of its own was pending, one time
    # in four. That is a bug, so the baseline has a network that was killed at another moment.
    shutil.copytree(state, copy, ignore=shutil.ignore_patterns("*.sock"))
    goes_on = product.call("dev", "--state", copy, "--rolls", "2").returncode == 0
    shutil.rmtree(copy)
    if not goes_on:
        shutil.rmtree(state)
        return killed(product, home)
    return {"killed": {"final_at_least": seen}}


def friends(product, home):
    """Two validators, a table with a seat and open bets, one that is closed, tickets that nobody took, backups."""
    print("friends")
    alice, bob, carol = (f"{home}/friends/{name}" for name in ("alice", "bob", "carol"))
    cards = [product.run("key", "card", data=data) for data in (alice, bob)]
    product.run("network", "new", "--name", "friends", "--validator", cards[0], "--validator", cards[1], data=alice)
    node = product.node(alice, "node", "--listen", "127.0.0.1:47711", "--api", "127.0.0.1:47780")
    other = product.node(
        bob, "node", "--listen", "127.0.0.1:47712", "--genesis", f"{alice}/genesis", "--peers", "127.0.0.1:47711"
    )
    product.run("table", "open", "kitchen", "200000", "--betting-time", "0", data=alice)
    ticket = product.run("invite", "--chips", "5000", "--table", "1", data=alice)
    guest = product.node(carol, "join", ticket, "--listen", "127.0.0.1:47713")
    product.run("sit", "1", data=carol)
    for _ in range(12):
        for bet in ("pass", "5"), ("field", "2"), ("place:6", "6"):
            product.call("bet", "1", *bet, data=carol)
        product.roll(carol)
    backup = product.json("backup", "create", "--target", f"{home}/backups", data=alice)
    product.run("store", "snapshot", data=alice)
    # A table with rules of its own, and one that is closed.
    rules = product.json("table", "show", "1", data=alice)["rules"]
    rules.update(crapless=True, window_ms=0, max_seats=3, vig={**rules["vig"], "when": "upfront"})
    for name, house in ("crapless", rules), ("short", None):
        body = {"operation": {"type": "open_table", "name": name, "rules": house, "bank": 50000}, "wait": True}
        assert json.loads(node.request("POST", "/v1/transactions", body)[2])["state"] == "final"
    product.run("sit", "2", data=bob)
    product.run("bet", "2", "place:2", "4", data=bob)
    product.run("bet", "2", "pass", "7", data=bob)
    product.run("sit", "3", data=carol)
    product.run("bet", "3", "pass", "1", data=carol)
    while guest.get("/v1/tables/3")["bets"]:
        product.roll(carol, 3)
    product.run("stand", "3", data=carol)
    product.run("table", "close", "3", data=alice)
    while guest.get("/v1/tables/1")["point"]:
        product.roll(carol)
    for bet, amount in OPEN_BETS:
        product.call("bet", "1", bet, amount, data=carol)
    product.run("off", "1", "place:8", data=carol)
    product.run("on", "1", "place:6", data=carol)
    tickets = {
        "rich": product.run("invite", "--chips", "500", "--table", "1", data=alice),
        "plain": product.run("invite", data=alice),
        "bob": product.run("invite", "--chips", "40", data=bob),
    }
    product.json("backup", "create", "--target", f"{home}/backups", data=alice)
    light = product.node(
        f"{home}/friends/dave",
        "node",
        "--light",
        "--genesis",
        f"{alice}/genesis",
        "--peers",
        "127.0.0.1:47711",
        "--listen",
        "off",
    )
    product.run("balance", product.json("status", data=carol)["address"], data=f"{home}/friends/dave")
    light.stop(), guest.stop(), other.stop()
    status = node.get("/v1/status")
    facts = {key: status[key] for key in ("height", "state_root", "network", "name")}
    Path(f"{home}/hands.jsonl").write_text(product.run("hand", "export", "1", data=alice) + "\n")
    Path(f"{home}/header").write_text(product.run("network", "header", data=alice) + "\n")
    product.run("receipt", "1:3", "--out", f"{home}/carols.receipt", "--player", guest.ready["address"], data=alice)
    Path(f"{home}/carols.json").write_text(
        product.run("receipt", "1:3", "--json", "--player", guest.ready["address"], data=alice) + "\n"
    )
    phrase = product.json("key", "export", data=alice)["phrase"]
    node.stop()
    return {
        "friends": {
            **facts,
            "carol": guest.ready["address"],
            "tickets": tickets,
            "phrase": phrase,
            "full_backup": backup["name"],
        }
    }


def private(product, home):
    """Four validators of a private network whose key was changed, a member, one who was left out, and a relay."""
    print("private")
    at = lambda name: f"{home}/private/{name}"
    validators = "anna", "bert", "cora", "dirk"
    cards = [word for name in validators for word in ("--validator", product.run("key", "card", data=at(name)))]
    product.run("network", "new", "--private", "--name", "cellar", *cards, data=at("anna"))
    nodes = [product.node(at("anna"), "node", "--listen", "127.0.0.1:47721")]
    for port, name in enumerate(validators[1:], 47722):
        nodes.append(
            product.node(
                at(name),
                "node",
                "--listen",
                f"127.0.0.1:{port}",
                "--genesis",
                f"{at('anna')}/genesis",
                "--network-key",
                f"{at('anna')}/genesis.key",
                "--peers",
                "127.0.0.1:47721",
            )
        )
    product.run("table", "open", "cask", "9000", "--betting-time", "0", data=at("anna"))
    guests = [
        product.node(
            at(name), "join", product.run("invite", "--chips", "100", data=at("anna")), "--listen", f"127.0.0.1:{port}"
        )
        for name, port in (("cleo", 47725), ("drew", 47726))
    ]
    relay = product.run("invite", "--relay", data=at("anna"))
    guests.append(product.node(at("kiosk"), "relay", relay, "--listen", "127.0.0.1:47727"))
    made = product.json("network", "rotate", "--without", guests[1].ready["address"], data=at("anna"))["id"]
    until(
        lambda: any(key["id"] == made for key in nodes[1].get("/v1/status")["private"]["pending"]),
        "hearing of a new key",
    )
    product.run("network", "endorse", made, data=at("bert"))
    until(lambda: guests[0].get("/v1/status")["private"]["version"] == 1, "a new key")
    until(lambda: guests[1].get("/v1/status")["private"]["left_out"], "being left out")
    tickets = {"member": product.run("invite", "--chips", "60", "--table", "1", data=at("anna")), "relay": relay}
    until(
        lambda: len({tuple(map(node.get("/v1/status").get, ("height", "state_root"))) for node in nodes}) == 1,
        "all being level",
    )
    for node in guests + nodes[1:]:
        node.stop()
    status = nodes[0].get("/v1/status")
    nodes[0].stop()
    return {
        "private": {**{key: status[key] for key in ("height", "state_root", "network", "name")}, "tickets": tickets}
    }


def lost(product, home, friends):
    """Two validators that lost their journals: one is restored, and one has `--accept-lost-journal`."""
    print("lost")
    restored, overridden = f"{home}/restored", f"{home}/overridden"
    product.run("key", "import", data=restored, stdin=friends["phrase"])
    product.run("backup", "restore", "--target", f"{home}/backups", data=restored)
    shutil.copytree(f"{home}/friends/bob", overridden, ignore=shutil.ignore_patterns("journal", "audit", "*.sock"))
    for data, more in (restored, ()), (overridden, ("--accept-lost-journal",)):
        product.node(data, "node", "--listen", "off", *more).stop()


def long(product, home):
    """A long journal with snapshots and several segments, whose oldest blocks are pruned."""
    print("long")
    data, other = (
        f"{home}/long",
        product.json("key", "card", data=f"{home}/sealed", env={"BITCRAPS_PASSPHRASE": PASSPHRASE})["address"],
    )
    product.run("network", "new", "--name", "long", "--validator", product.run("key", "card", data=data), data=data)
    node = product.node(data, "node", "--listen", "off", "--history", "light")
    transfer = {"operation": {"type": "transfer", "to": other, "amount": 1}, "wait": True}
    while Path(data, "journal", f"{0:020}.journal").exists():
        assert node.request("POST", "/v1/transactions", transfer)[0] == 200
    time.sleep(1)
    status = node.get("/v1/status")
    node.stop()
    return {"long": {key: status[key] for key in ("height", "state_root", "network", "name")}}


def sealed(product, home):
    print("sealed")
    data = f"{home}/sealed"
    card = product.json("key", "card", data=data)
    phrase = product.json("key", "export", data=data)["phrase"]
    product.run("key", "seal", data=data, env={"BITCRAPS_PASSPHRASE": PASSPHRASE})
    return {"sealed": {"address": card["address"], "card": card["card"], "phrase": phrase, "passphrase": PASSPHRASE}}


def make(product, home):
    facts = {}
    for make in dev, killed, friends, private, sealed, long:
        facts |= make(product, home)
    lost(product, home, facts["friends"])
    Path(f"{home}/every-setting.toml").write_text(SETTINGS)
    Path(f"{home}/rules.json").write_text(json.dumps(RULES, indent=1) + "\n")
    return facts
