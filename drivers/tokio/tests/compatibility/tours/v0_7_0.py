"""Checks the data of 0.7.0, and the commands and routes that it introduced.

The night in `ahead` was played with the clocks a century ahead, so `host` continues its tournament, and its idempotency
keys are recent, on any date. Its table is paused, and the house waits an hour, so only the tour rolls.
"""

import json
import re
import shlex
from itertools import pairwise
from pathlib import Path
from typing import Any

from facts import MESSAGE_KEYS, STATUS_KEYS, only, without
from networks import DISK, Season
from product import WEB_PORT, Api, CheckError, first_json, until
from tours.base import BaseTour
from upgrade import Stored

ANNA = "cup/anna"
PLAYERS = "bert", "eve", "lou"
# The payer and amount of each payment, by its idempotency key. The shop's balance shows how often each was paid.
PAYMENTS = {
    "by the host": ("anna", 1),
    "paid": ("lou", 3),
    "without a key": ("lou", 9),
    "pending": ("lou", 27),
    "refused": ("lou", 5000),
}
SETTINGS = {"isolated": "on", "backup_every": "5m"}
RESULT_KEYS = "score", "missed", "place", "is_late", "bought_in", "net"


def pay(night: Season, key: str, shop: str, *flags: str) -> Any:
    """Sends one of `PAYMENTS`, and returns the transaction or the error."""
    payer, amount = PAYMENTS[key]
    call = "transfer", shop, amount, "--idempotency-key", key, *flags, "--json"
    return first_json(night.product.call(*call, data=night.at(payer)))


def tournament(night: Season) -> Any:
    return until(lambda: (night.game()["plan"] or {}).get("tournament"), "the tournament's plan")


def results(period: Any) -> dict[str, Any]:
    return {row["player"]["called"]: only(row, *RESULT_KEYS) for row in period["players"] if row["has_bet"]}


def peer(node: Api) -> str:
    return str(node.get("/v1/status")["peer"])


def next_stake(night: Season) -> int:
    terms = tournament(night)
    return int(terms["stakes"][terms["played"] // terms["come_outs"]])


def bet_stake(night: Season, name: str, bet: str) -> None:
    """Seats a player and bets the stake, unless that is already up."""
    player, stake = peer(night[name]), next_stake(night)

    def is_up() -> bool:
        table = night.table()
        if any(up["player"] == player for up in table["bets"]):
            return True
        is_seated = any(seat["player"] == player for seat in table["seats"])
        call = ("bet", table["id"], bet, stake, "--round", table["round"]) if is_seated else ("sit", table["id"])
        night.product.call(*call, data=night.at(name))
        return False

    until(is_up, f"the stake of {name}")


def roll(night: Season, bettors: dict[str, str]) -> int:
    """Lets one of the bettors roll, and returns the total."""
    names, game = {peer(node): name for name, node in night.items()}, night.game()
    path = f"/v1/tables/{game['table']}/rolls/{game['round']}/receipt"

    def is_rolled() -> bool:
        if night.game()["round"] != game["round"]:
            return True
        status, _, text = night["anna"].request("GET", f"/v1/tables/{game['table']}")
        # The host frees the seat of a shooter who is offline.
        if status == 200 and (shooter := names.get(json.loads(text)["shooter"])):
            verb = "roll" if shooter in bettors else "pass-dice"
            night.product.call(verb, game["table"], "--round", game["round"], data=night.at(shooter))
        return False

    until(is_rolled, "a roll")
    return sum(night["anna"].get(f"{path}?player={peer(night['bert'])}")["dice"])


def come_out(night: Season, bets: dict[str, str]) -> dict[str, int]:
    """Plays until the line bets of a come-out are decided, and returns what each kind has won."""
    played, stake = tournament(night)["played"], next_stake(night)
    for name, bet in bets.items():
        bet_stake(night, name, bet)
    first = last = roll(night, bets)
    if first in (4, 5, 6, 8, 9, 10):
        while (last := roll(night, bets)) not in (7, first):
            pass
    until(lambda: tournament(night)["played"] > played, "the scores")
    won = stake if last == first and first not in (2, 3, 12) else -stake
    return {"pass": won, "dont_pass": 0 if first == 12 else -won}


class Tour(BaseTour):
    NETWORK = Stored("ahead", ("anna",))
    PARTS = (
        "files",
        "directories",
        "stored_state",
        "restores",
        "restored_keys",
        "next_night",
        "open_night",
        "simulations",
    )

    def ask(self, *call: str, **more: Any) -> Any:
        """Like `json`, under a name that no earlier tour uses."""
        words = [word for word in call[:2] if re.fullmatch(r"[a-z]{1,12}", word)]
        return self.json(*call, called=f"bitcraps {' '.join(words)} of release 7", **more)

    def settings_of(self, *names: str, **more: Any) -> Any:
        return only({it["name"]: it["value"] for it in self.product.json("config", "show", **more)["settings"]}, *names)

    def with_phrase(self, name: str) -> str:
        self.product.run("key", "import", data=self.at(name), stdin=self.made["cup"]["phrase"])
        return name

    def files(self) -> None:
        """The new settings, a strategy with a win goal, and the new commands without a running node."""
        variables = {f"BITCRAPS_{name.upper()}": value for name, value in SETTINGS.items()}
        self.interface["settings"] = {
            "default": self.settings_of(*SETTINGS),
            "by file": self.settings_of(*SETTINGS, env={"BITCRAPS_CONFIG": self.at("settings.toml")}),
            "by variables": self.settings_of(*SETTINGS, env=variables),
            "remembered": self.settings_of(data=self.at(ANNA)),
            "of the light node": self.settings_of(data=self.at("ahead/lou")),
        }
        flags = "--hands", "2,000", "--bankroll", "20", "--session", "100", "--seed", "7", "--threads", "1"
        self.ask("hand", "simulate", "goal.txt", *flags)
        for call in (
            "manual --text",
            "manual game-night --text",
            "game tournament on",
            "game tournament many",
            f"transaction {'1f' * 32}",
            "transaction nonsense",
            "balance --fresh",
            "balance --min-height 1",
            "node --first-rules 99",
            "node --backup-every 2h",
            "bet --frobnicate --json",
        ):
            self.exit(*call.split(), data=ANNA, called=f"{call} of a stopped host")

    def directories(self) -> None:
        """The scores and places of a finished and an open tournament, where no node runs."""
        for name in ANNA, "ahead/anna":
            self.facts[f"journal of {name}"] = self.journal(name)
            self.facts[f"nights of {name}"] = self.ask("standings", "--nights", data=name)["nights"]
            self.expect(
                results(self.facts[f"nights of {name}"][0]["tonight"]) == self.made["cup"]["results"],
                f"the finished tournament of {name} has other results",
            )
        self.facts["spreadsheet"] = self.spreadsheet("--nights", data=self.at(ANNA))

    def stored_state(self) -> None:
        """The state in the middle of a tournament, read from a node without a quorum."""
        node = self.product.alone(self.at("ahead/eve"), "--isolated")
        status = node.get("/v1/status")
        here = self.facts["state"] = without(only(status, *STATUS_KEYS, "private"), "snapshot")
        here["changes"] = without(node.get("/v1/changes"), *MESSAGE_KEYS, "known_rules", "called")
        here["tables"] = [node.get(f"/v1/tables/{table['id']}") for table in node.get("/v1/tables")]
        here["history"] = self.history(node, "since=0")
        # A full node finds anybody's transaction in its index.
        here["payment"] = self.ask("transaction", self.made["cup"]["payments"]["paid"], data=node.data)
        with node.open("GET", f"/v1/supply?min_height={status['height']}") as response:
            here["headers"] = [response.status, *map(response.getheader, ("Bitcraps-Height", "Bitcraps-Block"))]
            self.expect(response.getheader("Bitcraps-Age-Ms", "").isdigit(), "a read does not give its block's age")
        self.expect(node.ready["listen"] is None, f"an isolated node listens on {node.ready['listen']}")

    def restores(self) -> None:
        """The finished tournament and the host's options return from a disk, an old directory and an export, and
        replace outdated files."""
        self.product.run("key", "card", data=self.at("other key"))
        self.ask("key", "import", "--set-aside", data="other key", stdin=self.made["cup"]["phrase"])
        for name, target in (
            ("other key", DISK),
            (self.with_phrase("from directory"), self.at(ANNA)),
            (self.with_phrase("from export"), self.at("cup.game")),
            ("cup/stale", DISK),
        ):
            restored = self.product.json("game", "restore", "--target", target, data=self.at(name))
            self.facts[f"restored {name}"] = only(restored, "height", "privacy_unknown")
            self.expect(self.nights(name) == self.nights(ANNA), f"{name} has other standings")
            for file in "host-options", "host-rules.json", "night-rules.json":
                self.expect(
                    Path(self.at(name, file)).read_text() == Path(self.at(ANNA, file)).read_text(),
                    f"{name} has another {file}",
                )

    def restored_keys(self) -> None:
        """A backup has the idempotency keys, so a restored host finds the first payment."""
        night = Season(self.product, self.at("restored"), ["anna"])
        data = self.at(self.with_phrase("restored/anna"))
        self.product.run("game", "restore", "--target", self.at("ahead/anna/game-backups"), data=data)
        night.start("anna", "node", "--isolated")
        self.repeat(night, "by the host")

    def repeat(self, night: Season, key: str) -> None:
        """Sends a stored payment again. A node that has just started may not know its outcome yet."""
        made = self.made["cup"]

        def outcome() -> Any:
            answer = pay(night, key, made["shop"])
            is_waiting = (answer.get("id"), answer.get("state")) == (made["payments"][key], "waiting")
            return not is_waiting and answer.get("error", {}).get("code") != "busy" and answer

        done = until(outcome, f"the outcome of the key {key!r}")
        self.expect(
            (done.get("id"), done.get("state")) == (made["payments"][key], "final"), f"the key {key!r} leads to {done}"
        )

    def fresh_balance(self, night: Season, account: str) -> int:
        """A balance that includes every final payment."""

        def read() -> Any:
            status, _, text = night["anna"].request("GET", f"/v1/accounts/{account}?fresh")
            return status != 503 and json.loads(text)

        return int(until(read, "a fresh read")["balance"])

    def next_night(self) -> None:
        """The stored options are advised, a start without any keeps the house rules, and a tournament can be turned on
        and off."""
        night = Season(self.product, self.at("cup"), ["anna"])
        advice = re.findall(r" host (cup .*)\n", self.product.call("status", data=night.at("anna")).stderr)
        # Any flag would replace the stored options.
        env = {"BITCRAPS_LISTEN": f"127.0.0.1:{night.port('anna')}", "BITCRAPS_WEB": f"127.0.0.1:{WEB_PORT}"}
        anna = self.product.node(night.at("anna"), "host", env=env)
        hosting = anna.ready
        self.expect(hosting["short_code"] == self.made["cup"]["short_code"], f"the game has another link: {hosting}")
        minimum = anna.get(f"/v1/tables/{hosting['table']}")["rules"]["limits"]["line"]["min"]
        self.expect(minimum == 5, f"the table has a minimum of {minimum}")
        words = [part for word in shlex.split(advice[0]) for part in word.split("=", 1)]
        for option in ("--as", "anna"), ("--buy-in", "500"), ("--tournament", "1"):
            self.expect(option in pairwise(words), f"the advice `{advice[0]}` lacks {option}")
        request = {"type": "set_tournament", "come_outs": 4}
        self.interface["terms"] = [
            without(terms, "max_bots")
            for terms in (
                self.ask("game", "tournament", "on", data=ANNA),
                self.http(anna, "POST", "/v1/night", request, called="/v1/night set_tournament"),
                self.ask("game", "tournament", "off", data=ANNA),
            )
        ]
        self.expect(
            results(self.nights(ANNA)[0]["tonight"]) == self.made["cup"]["results"],
            "the next night changes the results of a tournament",
        )

    def open_night(self) -> None:
        """The stored tournament continues with its scores, and Eve goes offline."""
        made, night = self.made["cup"], Season(self.product, self.at("ahead"), ("anna", *PLAYERS))
        hosting = night.host(*made["flags"], "--tournament=2")
        self.facts["open night"] = only(hosting, "night", "table")
        stored = only(tournament(night), *made["tournament"])
        self.expect(stored == made["tournament"], f"the tournament was {made['tournament']}, and is {stored}")
        for name in PLAYERS:
            night.start(name, "node")
        self.payments(night)
        self.go_offline(night, "eve")
        self.guest_view(night)
        self.play_to_the_end(night)

    def payments(self, night: Season) -> None:
        """The light node knows its stored payments, and pays each key once."""
        made, lou = self.made["cup"], night["lou"]
        self.expect(lou.get("/v1/status")["light"], "a light node does not stay light")
        until(lambda: self.proved_balance(lou.data) is not None, "a light node's proof")
        for key in "paid", "pending", "pending", "by the host":
            self.repeat(night, key)
        self.facts["payments"] = {
            key: self.ask("transaction", made["payments"][key], data=lou.data) for key in ("paid", "without a key")
        }

        def confirmed_refusal() -> Any:
            error = pay(night, "refused", made["shop"])["error"]
            return error["code"] != "busy" and error["effect"] == "none" and error

        self.interface["refusal"] = only(until(confirmed_refusal, "a confirmed refusal"), "code", "effect")
        call = "transfer", made["shop"], "4", "--idempotency-key", "paid"
        self.exit(*call, data=lou.data, called="transfer of a light node with the key of another")
        paid, due = self.fresh_balance(night, made["shop"]), sum(chips for _, chips in PAYMENTS.values())
        self.expect(paid == due - PAYMENTS["refused"][1], f"the shop has {paid} chips")

    def go_offline(self, night: Season, name: str) -> None:
        """Stops a player's node. The host misses only a link that it has noticed, so this may take another start."""
        player = peer(night[name])

        def is_offline() -> bool:
            if name not in night:
                night.start(name, "node")
            night.catch_up(name)
            night.stop(name)
            try:
                return bool(until(lambda: night.game()["plan"]["offline"] == [player], "a closed link", seconds=20))
            except CheckError:
                return False

        until(is_offline, f"{name} being offline")

    def guest_view(self, night: Season) -> None:
        """A guest's node has the scores, and knows who is offline."""
        stored, route = self.made["cup"]["tournament"], f"/v1/games/{peer(night['anna'])}"

        def plan_at_guest() -> Any:
            plan = night["bert"].get(route)["plan"] or {}
            return plan.get("offline") == [self.facts["state"]["peer"]] and plan

        seen = until(plan_at_guest, "a guest's plan")["tournament"]
        scores = [only(score, "score", "missed", "skipped") for score in seen["scores"].values()]
        # The recording has these facts in the words of that release's chat.
        stakes = " ".join(map(str, seen["stakes"]))
        plan = f"tournament of {seen['chips']}, stakes {stakes}, rounds of {seen['come_outs']}"
        self.facts["notice"] = [
            f"[places] {plan}, played {seen['played']}",
            [list(map(str, own.values())) for own in sorted(scores, key=lambda own: (-own["score"], own["missed"]))],
        ]
        self.expect(scores == list(stored["scores"].values()), f"a guest sees the scores {scores}")
        # `status` leaves the night out if reading it takes two seconds.
        shown = until(lambda: self.product.json("status", data=night.at("bert")).get("night"), "the night of a status")
        self.interface["condition"] = only(shown, "number", "table", "phase") | {
            "link": only(shown["link"], "places", "taken", "buy_in", "needs_approval"),
            "keys": dict.fromkeys(shown, True),
        }

    def play_to_the_end(self, night: Season) -> None:
        """Every remaining come-out adds to the stored scores. Eve misses them all, and so loses her place."""
        stored, bets = self.made["cup"]["tournament"], {"bert": "pass", "lou": "dont_pass"}
        names = {row["player"]["peer"]: row["player"]["called"] for row in night.game()["tonight"]["players"]}
        expected = {names[player]: only(score, "score", "missed") for player, score in stored["scores"].items()}
        self.exit("game", "tournament", "off", data=night.at("anna"), called="game tournament off after a roll")
        night.run("anna", "game", "resume")
        for _ in range(stored["played"], 3 * stored["come_outs"]):
            stake = next_stake(night)
            expected["eve"] = {"score": expected["eve"]["score"] - stake, "missed": expected["eve"]["missed"] + stake}
            won = come_out(night, bets)
            for name, bet in bets.items():
                expected[name]["score"] += won[bet]
        until(lambda: night.game()["round"] is None, "the table closing")
        best = max(expected[name]["score"] for name in bets)
        for name, row in expected.items():
            row["place"] = None if name == "eve" else 1 if row["score"] == best else 2
        final = {name: only(row, "score", "missed", "place") for name, row in results(night.game()["tonight"]).items()}
        self.expect(final == expected, f"the tournament ends with {final} instead of {expected}")
        self.expect(night["anna"].get("/v1/supply")["conserved"], "chips are lost")
