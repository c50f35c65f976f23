"""Checks the data of 0.8.0, and the commands and routes that it introduced.

The night in `ahead` was played with the clocks a century ahead, so `host` continues its tournament on any date. Its table
is paused, and the house waits an hour, so only the tour rolls.
"""

import json
import tomllib
from pathlib import Path
from typing import Any

from facts import MESSAGE_KEYS, STATUS_KEYS, only, without
from networks import DISK, Season
from product import Api, until
from tours.base import BaseTour
from tours.v0_7_0 import come_out, results, tournament
from upgrade import Stored, upgrade

ANNA = "cup/anna"
PASSPHRASE = "four walls of the old cellar"
PLAYERS = "bert", "eve", "lou"


class Tour(BaseTour):
    NETWORK = Stored("ahead", ("anna",), "cup.receipt")
    PARTS = (
        "named_rules",
        "files",
        "directories",
        "stored_state",
        "restores",
        "next_night",
        "open_night",
        "cellar",
        "simulations",
    )

    def ask(self, *call: str, **more: Any) -> Any:
        """Like `json`, under a name that no earlier tour uses."""
        return self.json(
            *call, called=f"bitcraps {call[0]} {call[1] if call[1].isalpha() else ''} of release 8", **more
        )

    def proved(self, file: str) -> Any:
        return without(self.ask("verify", file, "--genesis", f"{ANNA}/genesis"), *MESSAGE_KEYS, "steps")

    def named_rules(self) -> None:
        """A game that was founded on older rules by name can leave them."""
        self.upgrades.append(upgrade(self.product.binary, self.home, Stored("cellar", ("hana",))))

    def files(self) -> None:
        """The proofs of a tournament on each kind of terms, and a file with every setting."""
        self.facts["proofs"] = [self.proved(f"{night}.night") for night in (1, 2)]
        unset = {"BITCRAPS_LAN": "", "BITCRAPS_LOG": "", "BITCRAPS_CONFIG": self.at("every-setting.toml")}
        stored = tomllib.loads(Path(unset["BITCRAPS_CONFIG"]).read_text())
        shown = self.product.json("config", "show", env=unset)["settings"]
        self.interface["settings"] = {
            each["name"]: each["value"].replace(self.home, "~") for each in shown if each["name"] in stored
        }
        self.ask("manual", "restore")
        self.product.beside("bitcraps-sim").run("nights", "--seeds", "1..1", "--jobs", "1")

    def directories(self) -> None:
        """The checked scores of two tournaments, and cumulative backups, where no node runs."""
        for name in ANNA, "cup/bert", "ahead/anna", "cellar/hana":
            self.facts[f"journal of {name}"] = self.journal(name)
        for name in ANNA, "cup/bert":
            nights = self.facts[f"nights of {name}"] = self.ask("standings", "--nights", data=name)["nights"]
            self.expect(
                [results(night["tonight"]) for night in nights] == self.made["cup"]["results"],
                f"the tournaments of {name} have other results",
            )
        backups = self.ask("backup", "list", "--target", DISK, data=ANNA)
        self.facts["backups"] = [only(backup, "name", "full", "after", "height") for backup in backups]
        verified = self.ask("backup", "verify", "--target", DISK, data=ANNA)
        self.facts["verified"] = only(verified, "height", "state_root")

    def stored_state(self) -> None:
        """The state in the middle of a tournament, read from a node without a quorum."""
        node = self.product.alone(self.copy("ahead/eve", "alone"), "--isolated")
        here = self.facts["state"] = without(only(node.get("/v1/status"), *STATUS_KEYS, "private"), "snapshot")
        here["tables"] = [node.get(f"/v1/tables/{table['id']}") for table in node.get("/v1/tables")]
        here["history"] = self.history(node, "since=0")
        self.openapi = node.get("/v1/openapi.json")

    def restores(self) -> None:
        """The tournaments return from the cumulative backups, and the private game from both sealed exports."""
        self.product.run("key", "import", data=self.at("restored"), stdin=self.made["cup"]["phrase"])
        restored = self.ask("game", "restore", "--target", DISK, data="restored")
        self.facts["restored"] = only(restored, "height", "privacy_unknown")
        self.expect(self.nights("restored") == self.nights(ANNA), "the restored game has other standings")
        for name in "sealed", "encrypted":
            env = {"BITCRAPS_PASSPHRASE": PASSPHRASE}
            self.facts[name] = without(self.ask("game", "import", f"{name}.game", data=name, env=env), "next")
            status = self.product.node(self.at(name), "node", "--listen", "off", env=env).get("/v1/status")
            self.facts[f"game of {name}"] = only(status, "peer", "network", "private")

    def next_night(self) -> None:
        """The public game stays public, keeps its wins, and has its proofs. The responses to mistaken guards."""
        made, night = self.made["cup"], Season(self.product, self.at("cup"), ["anna"])
        hosting = self.record("bitcraps host of release 8", night.host(*made["flags"], "--backup", "off"))
        anna = night["anna"]
        self.expect(hosting["short_code"] == made["short_code"], f"the game has another link: {hosting}")
        self.expect(anna.get("/v1/status")["private"] is None, "a public game has become private")
        self.facts["wins"] = only(
            until(lambda: (plan := night.game()["plan"]) and "wins" in plan and plan, "wins"), "wins", "holders"
        )
        self.ask("standings", "--night", "2", "--export", "again.night", data=ANNA)
        self.expect(self.proved("again.night") == self.facts["proofs"][1], "a new proof has another result")
        for kind in "set_tournament", "set_fair_tournament":
            status, _, text = anna.request("POST", "/v1/night", {"type": kind, "come_outs": 4})
            self.interface[kind] = {"status": status, "is_fair": json.loads(text).get("is_fair", False)}
        payment = {"operation": {"type": "transfer", "to": self.facts["state"]["address"], "amount": 1}, "wait": True}
        self.interface["responses"] = {
            "a key": respond(anna, "/v1/transactions", payment, {"Idempotency-Key": "eight"}),
            "the key again": respond(anna, "/v1/transactions", payment, {"Idempotency-Key": "eight"}),
            "a misnamed key": respond(anna, "/v1/transactions", payment, {"X-Idempotency-Key": "nine"}),
            "an unknown parameter": respond(anna, "/v1/transactions?dry_run=true", payment, {}),
        }

    def open_night(self) -> None:
        """The stored tournament keeps its ordinary terms and its scores, and ends with a proof."""
        made, night = self.made["cup"], Season(self.product, self.at("ahead"), ("anna", *PLAYERS))
        self.facts["open night"] = only(night.host(*made["flags"], "--tournament=1"), "night", "table")
        stored = only(tournament(night), *made["tournament"])
        self.expect(stored == made["tournament"], f"the tournament was {made['tournament']}, and is {stored}")
        self.facts["house rules"] = night.table()["rules"]
        for name in PLAYERS:
            night.start(name, "node")
        night.run("anna", "game", "resume")
        bets = {"bert": "pass", "eve": "dont_pass", "lou": "pass"}
        due = {name: stored["scores"][night[name].get("/v1/status")["peer"]]["score"] for name in bets}
        for _ in range(2):
            won = come_out(night, bets)
            due = {name: score + won[bets[name]] for name, score in due.items()}
        until(lambda: night.game()["round"] is None, "the table closing")
        scores = {name: row["score"] for name, row in results(night.game()["tonight"]).items()}
        self.expect(scores == due, f"the tournament ends with {scores} instead of {due}")
        call = "standings", "--export", "3.night"
        until(lambda: self.product.call(*call, data=night.at("eve")).returncode == 0, "a guest's proof")
        self.product.run("verify", "3.night", data=night.at("eve"))

    def cellar(self) -> None:
        """The private game starts with its stored settings and options, and keeps its rules, link and table."""
        night = Season(self.product, self.at("cellar"), ("hana", "pia"), 47761)
        hosting, hana = night.host(), night["hana"]
        self.expect(hosting["short_code"] == self.made["cellar"]["short_code"], f"the game has another link: {hosting}")
        self.facts["cellar"] = {
            "private": hana.get("/v1/status")["private"],
            "rules": hana.get("/v1/changes")["rules"],
            "house rules": night.table()["rules"],
        }
        night.start("pia", "node")
        call = "transfer", hana.get("/v1/status")["address"], "1", "--idempotency-key", "k"
        until(lambda: self.product.call(*call, data=night.at("pia")).returncode == 0, "a member's payment")
        # A lobby gets a new table, whose rules come from the stored file.
        night.stop("pia", "hana")
        night.host("--new-night", "--lobby")
        self.expect(
            night.game()["table"] > 1 and night.table()["rules"] == self.facts["cellar"]["house rules"],
            f"the next table has the rules {night.table()['rules']}",
        )


def respond(node: Api, path: str, body: Any, headers: dict[str, str]) -> dict[str, Any]:
    """Whether a POST request is accepted, and marked as a replay or with a warning."""
    with node.open("POST", path, json.dumps(body), {"Content-Type": "application/json", **headers}) as response:
        return {
            "accepted": response.status < 300,
            "replayed": response.getheader("Idempotent-Replayed") is not None,
            "warned": response.getheader("Bitcraps-Warning") is not None,
        }
