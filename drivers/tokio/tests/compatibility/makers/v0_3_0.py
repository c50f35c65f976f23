"""Writes the data of 0.3.0, with that release's binaries.

The clocks are set back, so whatever can expire has expired on any date of a check. Only Ida's clock is far ahead, so
her idempotency keys never expire.
"""

import base64
import json
import os
import time
from pathlib import Path

from makers.common import OPEN_BETS, clock, deposit, digest, simulations
from networks import Night
from product import until

PAST, FUTURE = "-60d", "+36500d"
SETTINGS = """via = "off"
via_roots = "~/authorities.pem"
link_page = "https://page.example/craps/"
trusted_proxies = ["10.0.0.0/8", "192.0.2.7"]
"""
STRATEGIES = {
    "conditions": """# Every kind of condition.
come-out: pass 10
point 6 or 8: place 5 10
point not 6, before 3 rolls: field 5
after 2 rolls and not point 4: hard 8 2
point, before 2 hits: place 9 15
after 1 hit: buy 10 20
after 1 point: come 10, at most 2
before 1 point, behind 30: any seven 1
ahead 20: yo 3
odds pass 3-4-5x
odds come to win 2x
wait 4 rolls
point: place 4 10
""",
    "progressions": """# Every kind of option.
pass 10, on a win 20 15 30, then repeat
don't come 5, on a loss 10 20 40
field 5, on a loss add 5
point: place 6 12, press twice, then regress
point: place 8 12, press by 6, except the point
point: place 5 10, on a win 2x 3x, unless covered
point: place 9 10, press once, at most 3 counting come
point: place 4 10, press 3 times, at most 4
""",
    "changes": """# Changing bets and stopping.
stop-loss 400, win goal 300
pass 5, double on a loss
point: $44 inside, press
point, after 1 hit: press to place 4 10
point, after 3 hits: regress to $22 inside
after 5 hits: take down place
after 12 rolls: take down everything
""",
}
SCENARIOS = {
    "faults": '''seed = 3
nodes = 4
players = 1
latency = "2ms..6ms"
loss = "0.5%"
every = "200ms"
until = "2s"
timeline = """
at 200ms partition 0 from rest one-way for 100ms; at 400ms disconnect 1 from 0,2
at 500ms heal
at 600ms crash 2-3; at 700ms restart all
at 1s disk full 0 for 200ms
at 1.4s wipe 1 for 100ms
at 1.6s clock jump 2 by -1h
"""
''',
    "hostile": """profile = "lan"
nodes = 4
byzantine = "25%"
strategy = ["equivocate"]
latency = "~3ms"
private = true
rules = 3
players = 2
light = 1
every = "200ms"
until = "1s"
""",
}


def with_routes(ticket, key):
    """The `ticket4` of a `ticket3`, with a gateway that is down. It is encoded here, because the default build cannot
    make one."""
    digits = ticket.removeprefix("ticket3").upper()
    content, gateway = base64.b32decode(digits + "=" * (-len(digits) % 8))[:-4], b"http://127.0.0.1:47799?token=dice"
    content = (
        content[:-48]
        + b"\1"
        + content[-48:]
        + bytes([1, len(gateway)])
        + gateway
        + b"\1"
        + bytes.fromhex(key)
        + b"\1"
        + bytes.fromhex(key)
    )
    return (
        "ticket4"
        + base64.b32encode(content + digest("text checksum", b"ticket4" + content)[:4]).decode().rstrip("=").lower()
    )


def roll(night, *players):
    """The next roll. The house throws if the dice are with somebody else."""
    table = night.table()
    for name in players:
        for call in *([] if table["point"] or name not in players[:2] else [("bet", 1, "pass", 5)]), ("ready", 1):
            night.product.call(*call, "--round", table["round"], data=night.at(name))

    def is_rolled():
        for name in players:
            night.product.call("roll", 1, "--round", table["round"], data=night.at(name))
        time.sleep(0.5)
        return night.table()["round"] > table["round"]

    until(is_rolled, "a roll")


def play(night, players, rolls):
    for _ in range(rolls):
        for name in players:
            night.product.call("bet", "1", "field", "3", data=night.at(name))
        roll(night, *players)


def stop_mid_hand(night, players, bets):
    """Leaves a point and open bets, among them some that must play out and one that is called off."""
    while not night.table()["point"]:
        roll(night, *players)
    for bet, amount in (*bets, ("come", 5)):
        night.product.call("bet", "1", bet, amount, data=night.at(players[0]))
    night.run(players[0], "off", "1", "place:8")
    night.run(players[-1], "bet", "1", "place:5", "10")
    night.catch_up(night.names[0])
    assert "come" in {bet["bet"] for bet in night.table()["bets"]}


def friday(product, home, bets=OPEN_BETS, house=("--min", "1", "--odds", "5x"), nights=2, orders=()):
    """Anna hosts nights alone, and stops the last in the middle of a hand. Dirk is away, Lou has a light node, and Maya
    a spare key."""
    print("friday")
    night = Night(product, f"{home}/friday", ("anna", "bert", "cora", "dirk", "emil", "ida"))
    run, flags = (
        night.run,
        ("friday", "--as", "anna", "--buy-in", "500", "--players", "12", "--betting-time", "0", *house),
    )
    link = night.host(*flags)["link"]
    for name, called in (
        ("bert", "Bert"),
        ("cora", "Cora Müller"),
        ("dirk", "dirk"),
        ("lou", "Lou"),
        ("maya", "maya"),
        ("namesake", "bert"),
    ):
        night.join(name, link, "--name", called, *([] if name in night.names else ["--light"]))
    deposit(night.at("maya"))
    addresses = {name: node.get("/v1/status")["address"] for name, node in night.items()}
    night.stop("maya", "namesake")
    for name in "bert", "cora":
        run(name, "sit", "1")
    for _ in range(nights - 1):
        play(night, ("bert", "cora"), 6)
        run("anna", "game", "rebuy", night["bert"].get("/v1/status")["peer"], "2500")
        run("anna", "store", "snapshot")
        night.stop("anna")
        night.host(*flags, "--new-night")
    for name in "dirk", "lou":
        run(name, "sit", "1")
    play(night, ("bert", "cora", "lou"), 6)
    run("lou", "stand", "1")
    run("cora", "rebuy")
    run("anna", "game", "mute", "Lou")
    run("anna", "game", "remove", addresses["namesake"])
    night.join("emil", link, "--name", "emil", "--validate")
    until(lambda: night["anna"].get("/v1/changes")["applicants"], "an application")
    night.start("ida", "join", run("anna", "invite", "--chips", "900"), env=clock(FUTURE))
    keyed = {
        "transfer": json.loads(
            run("ida", "transfer", addresses["cora"], "17", "--idempotency-key", "order-17", "--json")
        )["id"],
        "ticket": json.loads(run("ida", "invite", "--chips", "40", "--idempotency-key", "guest 1", "--json"))["ticket"],
    }
    night.stop("ida")
    stop_mid_hand(night, ("bert", "cora"), bets)
    for order in orders:
        run("anna", "game", order)
    table = night.table()
    assert table["hosting"]["away"] and night["lou"].get("/v1/status")["peer"] not in {
        bet["player"] for bet in table["bets"]
    }, table
    Path(home, "receipts").mkdir()
    for round in 1, table["round"] - 1:
        run("cora", "receipt", f"1:{round}", "--anybody", "--out", f"receipts/{round}.receipt")
    Path(home, "receipts/last.json").write_text(run("cora", "receipt", f"1:{table['round'] - 1}", "--json") + "\n")
    Path(home, "hands.jsonl").write_text(run("cora", "hand", "export", "1") + "\n")
    Path(home, "openapi.json").write_text(json.dumps(night["anna"].get("/v1/openapi.json")))
    run("anna", "store", "snapshot")
    run("anna", "transfer", addresses["lou"], "1")
    until(
        lambda: night["anna"].get("/v1/status")["snapshot"] > night["bert"].get("/v1/status")["height"] - 5,
        "a snapshot",
    )
    run("anna", "backup", "create", "--full", "--target", "./backups")
    night.catch_up("bert", "cora", "dirk", "emil")
    status, key = night["bert"].get("/v1/status"), night["anna"].get("/v1/status")["peer"]
    night.stop("anna", *list(night.keys() - {"anna"}))
    for name in "newcomer", "routed":
        run(name, "key", "card")
    return {
        "friday": {
            "names": night.names,
            "flags": flags,
            "nights": nights,
            "addresses": addresses,
            "link": link,
            "routed": with_routes(link.partition("#")[2], key),
            "keyed": keyed,
            "height": status["height"],
            "phrase": product.json("key", "export", data=night.at("anna"))["phrase"],
        }
    }


def successor(product, home):
    """Bert continues Friday's network. Dirk has followed him, and Cora has not yet."""
    print("successor")
    heirs = Night(product, f"{home}/heirs", ("bert", "dirk"), 47751)
    old = {name: f"{home}/friday/{name}" for name in heirs.names}
    product.run(
        "network",
        "successor",
        "found",
        "--name",
        "encore",
        "--validator",
        product.run("key", "card", data=old["bert"]),
        data=old["bert"],
    )
    for name in heirs.names:
        product.run("network", "successor", "join", "network.successor", "--into", heirs.at(name), data=old[name])
        heirs.start(name, "node", *heirs.bootstrap_flags(name))
    heirs.reach_epoch(1)
    heirs.run("dirk", "transfer", heirs["bert"].ready["address"], "9")
    heirs.catch_up("dirk")
    heirs.stop("bert", "dirk")
    return {"heirs": {"names": heirs.names}}


def saturday(product, home, bets=OPEN_BETS, validators=("ben",)):
    """A private night with approval, whose processes are killed. Xena is excluded with her guest, and Walt waits to be
    admitted."""
    print("saturday")
    night = Night(product, f"{home}/saturday", ("hana", *validators, "pia", "walt", "xena", "guest"), 47761)
    run = night.run
    link = night.host("saturday", "--as", "hana", "--private", "--approve", "--buy-in", "2000", "--betting-time", "0")[
        "link"
    ]
    for name in *validators, "pia", "xena":
        night.join(name, link, "--name", name, *(["--validate"] if name in validators else []), admit=True)
    until(lambda: len(night["hana"].get("/v1/changes")["applicants"]) == len(validators), "the applications")
    run("hana", "network", "confirm", *validators)
    night.reach_epoch(2)
    night.start("guest", "join", run("xena", "invite", "--chips", "25"))
    night.catch_up("hana")
    run("hana", "network", "rotate", "--without", "xena", "--yes")
    if len(validators) > 2:
        run(
            validators[0],
            "network",
            "endorse",
            until(lambda: night[validators[0]].get("/v1/status")["private"]["pending"], "hearing of a new key")[0][
                "id"
            ],
        )
    until(
        lambda: all(night[name].get("/v1/status")["private"]["version"] == 1 for name in ("hana", *validators, "pia")),
        "a new key",
    )
    night.stop("xena", "guest")
    link = json.loads(run("hana", "invite", "--group", "--approve", "--json"))["ticket"]
    night.start("walt", "join", link, "--name", "walt")
    until(lambda: night.game()["waiting"], "a player waiting")
    players = "pia", validators[0]
    for name in players:
        run(name, "sit", "1")
    play(night, players, 3)
    stop_mid_hand(night, players, bets)
    night.catch_up(*night)
    height = min(node.get("/v1/status")["height"] for node in night.values())
    walt = night["walt"].ready["address"]
    product.kill_all()
    run("late", "key", "card")
    return {
        "saturday": {
            "names": night.names,
            "validators": ("hana", *validators),
            "link": link,
            "walt": walt,
            "final_at_least": height,
        }
    }


def make(product, home):
    product.environment |= clock(PAST)
    Path(home, "new-settings.toml").write_text(SETTINGS)
    os.mkdir(f"{home}/strategies")
    for name, text in STRATEGIES.items():
        Path(home, "strategies", name).write_text(text)
    facts = friday(product, home) | successor(product, home) | saturday(product, home)
    simulations(product, home, SCENARIOS)
    return facts
