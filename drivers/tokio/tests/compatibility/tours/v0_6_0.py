"""Checks the data of 0.6.0, and the commands and routes that it introduced.

The night in `ahead` was played with the clocks a century ahead, so `host` continues it on any date.
"""

import json
import re
from pathlib import Path

from facts import MESSAGE_KEYS, STATUS_KEYS, only, without
from networks import DISK, Season
from product import first_json, until
from tours.base import BaseTour
from upgrade import Stored

ANNA = "league/anna"
QUICK = "--profile lan --stand-in --clear --until 200ms --blocks 1"
# Saved runs, with their flags and exit codes.
RUNS = {"restored": (f"{QUICK} --players 1 --script restored-quorum", 0), "failed": (f"{QUICK} --flaw quorum-2f", 10)}
COLUMNS = ["period", "kind", "rank", "player", "key", "bought_in", "chips", "on_table", "net", "place", "received"]
METRICS = "stalled", "diagnostics", "block_time_ahead_seconds", "views_entered"


def as_sets(view):
    """A later release may restore further files."""
    if isinstance(view, dict):
        return {
            key: dict.fromkeys(value, True)
            if key in ("files", "secrets") and isinstance(value, list)
            else as_sets(value)
            for key, value in view.items()
        }
    return view


class Tour(BaseTour):
    NETWORK = Stored("league", ("anna",), "1.receipt")
    PARTS = (
        "files",
        "directories",
        "restores",
        "stored_state",
        "lobby",
        "corrected_clock",
        "quorum",
        "simulations",
        "verdicts",
    )

    def ask(self, *call, **more):
        """Like `json`, under a name that no earlier tour uses."""
        return self.json(*call, called=f"bitcraps {' '.join(call[:2])} of release 6", **more)

    def cause(self, *call, data):
        """Notes the exit code and the cause of a call that is refused."""
        error = first_json(self.exit(*call, "--json", data=data, called=f"{' '.join(call)} of {data}"))["error"]
        self.interface.setdefault("causes", {})[f"{' '.join(call)} of {data}"] = only(error, "code", "cause")

    def settings_of(self, *names, **more):
        return only({it["name"]: it["value"] for it in self.product.json("config", "show", **more)["settings"]}, *names)

    def files(self):
        """Receipts under rules 5, ambiguous input, and the new settings."""
        self.facts["receipts"] = [
            without(
                self.json("verify", f"{night}.receipt", "--genesis", f"{ANNA}/genesis")["shows"], "receipt", "version"
            )
            for night in (1, 2)
        ]
        hands = Path(self.at("hands.jsonl"))
        self.expect(self.product.call("hand", "play", hands).returncode == 2, "ambiguous hands are played")
        for ambiguous, as_read in ("2 1/2x", "2-1-2x"), ("1.000", "1"), ('"2x3"', "[2, 3]"):
            hands.write_text(hands.read_text().replace(ambiguous, as_read))
        self.facts["hands"] = self.replayed_hands()
        names = "breaks", "remove_dealers", "listen_wait"
        self.facts["settings by file"] = self.settings_of(
            *names, "allow", "deny", "backup", env={"BITCRAPS_CONFIG": self.at("settings.toml")}
        )
        self.facts["settings by variables"] = self.settings_of(
            *names, env={f"BITCRAPS_{name.upper()}": value for name, value in zip(names, ("off", "off", "5s"))}
        )
        self.interface["default settings"] = self.settings_of(*names)

    def directories(self):
        """Journals under rules 5, nights with latecomers and received chips, and backups, where no node runs."""
        for name in ANNA, "ahead/anna", *(f"quorum/{name}" for name in self.made["quorum"]["names"]):
            self.facts[f"journal of {name}"] = self.journal(name)
        self.facts["nights"] = self.nights(ANNA)
        self.expect(
            self.nights("league/recovered")[0] == self.facts["nights"][0], "nights.recovered gives other standings"
        )
        rows = self.spreadsheet("--nights", data=self.at(ANNA))
        for name, columns in ("spreadsheet", COLUMNS[:9]), ("spreadsheet --wide", COLUMNS):
            self.facts[name] = [columns, *([row[column] for column in columns] for row in rows)]
        self.facts["backups"] = list(map(as_sets, self.ask("backup", "list", "--target", DISK, data=ANNA)))
        self.facts["verified"] = as_sets(self.ask("backup", "verify", "--target", DISK, data=ANNA))
        self.facts["orphans"] = self.ask("backup", "prune", "--dry-run", "--target", DISK, data=ANNA)["orphans"]
        self.facts["doubts"] = [
            self.product.json("game", "restore", "--dry-run", data=self.at("league", name))["privacy_unknown"]
            for name in ("doubt", "recovered")
        ]
        for call in "game start", "join 3467-9ACD-EFHJ --bluetooth off":
            self.cause(*call.split(), data=ANNA)
        self.cause("game", "export", "x.game", data="league/left")

    def restores(self):
        """The season and its remembered setting return from the second disk, from both exports, and to the directory
        that it left."""
        made = self.made["league"]
        self.product.run("key", "import", data=self.at("new"), stdin=made["phrase"])
        self.cause("host", "--listen", "off", "--web", "off", data="new")
        self.facts["restored"] = as_sets(
            only(
                self.ask("game", "restore", "--target", DISK, data="new"),
                "changed",
                "height",
                "time_ms",
                "privacy_unknown",
                "files",
            )
        )
        self.facts["plain"] = without(self.ask("game", "import", "plain.game", data="plain"), "next")
        self.facts["encrypted"] = without(
            self.ask(
                "game", "import", "encrypted.game", data="encrypted", env={"BITCRAPS_PASSPHRASE": made["passphrase"]}
            ),
            "next",
        )
        self.ask("key", "import", "--replace", data="encrypted", stdin=made["phrase"])
        self.product.run("game", "restore", "--take-back", "--target", DISK, data=self.at("league/left"))
        self.facts["taken back"] = self.ask("game", "export", "again.game", data="league/left")
        for name in "new", "plain", "encrypted":
            self.expect(self.nights(name) == self.facts["nights"], f"the {name} game has other standings")
            self.facts[f"settings of {name}"] = self.settings_of("remove_dealers", data=self.at(name))
        night = Season(self.product, self.home, ["encrypted"])
        self.facts["privacy"] = night.start("encrypted", "node").get("/v1/status")["private"]

    def stored_state(self):
        """The state and history under rules 5, read from a node without a quorum."""
        node = self.product.alone(self.at("league/bert"))
        here = self.facts["state"] = without(only(node.get("/v1/status"), *STATUS_KEYS, "private"), "snapshot")
        here["changes"] = without(node.get("/v1/changes"), *MESSAGE_KEYS, "known_rules", "called")
        here["history"] = self.history(node, "since=0")
        for path in "/v1/night", "/v1/tables/9", "/v1/nowhere", "/v1/accounts/nobody":
            status, _, text = node.request("GET", path)
            self.interface[f"GET {path}"] = [status, only(json.loads(text)["error"], "code", "cause")]

    def verdicts(self):
        """The simulator's saved runs with the steps of a restore and with a failure, and a shard by itself."""
        sim = self.product.beside("bitcraps-sim")
        for name, (_, code) in RUNS.items():
            # Decisions need not fit a later core, so the run may lack an event or its failure. The same version reports
            # another run as 13.
            done = sim.call("replay", f"sim/more/{name}.sim", "--threads", "1")
            self.expect(
                done.returncode in (code, 0, 13, 14),
                f"the saved run {name} exited with {done.returncode}: {done.stderr[-300:]}",
            )
        merged = sim.json("merge", "sim/more/0.jsonl", "--partial")
        self.expect(
            merged["verdict"] == "passed" and merged["missing"],
            f"one shard of two gives {merged['verdict']}, and lacks {merged['missing']}",
        )

    def lobby(self):
        """The stored lobby continues: a later arrival gets equal chips, the night starts, and its places close."""
        made, night = self.made["league"], Season(self.product, self.at("ahead"), self.made["league"]["names"])
        hosting, anna = night.host(*made["flags"]), night["anna"]
        self.expect(hosting["short_code"] == made["short_code"], f"the lobby has another link: {hosting}")
        self.facts["lobby"] = only(hosting, "night", "table") | only(
            night.game()["plan"], "lobby", "arrivals", "equal_chips", "brought", "breaks_off", "goal", "rebuys"
        )
        level = made["equal_chips"]
        self.expect(self.facts["lobby"]["equal_chips"] == level, f"the lobby has other terms: {self.facts['lobby']}")
        status = self.product.json("status", data=anna.data)
        self.expect(status["warnings"] == [], f"--backup off is not remembered: {status['warnings']}")
        self.record(
            "block_time_ahead of a status",
            until(lambda: anna.get("/v1/status").get("block_time_ahead"), "block time being ahead"),
        )
        night.start(
            "eve", "join", Path(night.at("bert/bluetooth-ticket")).read_text(), "--genesis", night.at("anna/genesis")
        )
        eve = night["eve"].get("/v1/status")["peer"]
        night.run("eve", "sit")
        rows = lambda: {
            row["player"]["peer"]: only(row, "bought_in", "chips", "received")
            for row in night.game()["tonight"]["players"]
        }
        self.facts["topped up"] = until(lambda: (row := rows().get(eve)) and row["bought_in"] and row, "equal chips")
        seen = lambda: night["eve"].get(f"/v1/games/{night.game()['host']['peer']}")
        terms = {"lobby": True, "equal_chips": level, "breaks_off": True}
        until(lambda: terms.items() <= (seen()["plan"] or {}).items(), "the plan at a guest")
        # The receiver has not come yet, and so has no row.
        state = lambda: json.loads(Path(night.at("anna/nights")).read_text().partition("\n")[2])
        key, chips = until(lambda: state()["tonight"]["results"].get("received"), "a gift").popitem()
        self.facts["received"] = f"{chips} by {key[:2]}"
        for call in "bet pass 5", "sit", "transfer bert 99999":
            self.cause(*call.split(), data="ahead/eve")
        self.interface["start"] = without(
            self.http(anna, "POST", "/v1/night", {"type": "start"}, called="/v1/night start"), "max_bots"
        )
        until(lambda: not seen()["plan"].get("lobby"), "the start at a guest")
        until(lambda: not night.game()["paused"], "the table resuming")
        night.catch_up("eve")
        for call in "bet come 5", "bet pass 5 --round 9", "down field":
            self.cause(*call.split(), data="ahead/eve")
        self.product.run("game", "remove", "bert", data=anna.data)

        def has_point():
            night.catch_up("eve")
            for call in () if night.table()["point"] else ("sit", "bet pass 1", "roll"):
                self.product.call(*call.split(), data=night.at("eve"))
            return night.table()["point"]

        until(has_point, "a point")
        self.product.run("game", "last-hand", data=anna.data)
        in_time = lambda: [row["player"]["peer"] for row in seen()["tonight"]["players"] if not row["is_late"]]
        until(lambda: in_time() == [eve], "only Eve getting a place")

    def corrected_clock(self):
        """The stored timeline shows that the same night is old, so another begins, and has a rematch."""
        night = Season(self.product, self.at("ahead"), ["corrected"])
        self.facts["corrected"] = only(night.host(*self.made["league"]["flags"]), "night") | only(
            night.game()["plan"], "lobby", "equal_chips"
        )
        night.run("corrected", "game", "last-hand")
        until(lambda: night.game()["round"] is None, "the table closing")
        self.http(
            night["corrected"],
            "POST",
            "/v1/night",
            {"type": "rematch", "lobby": True, "equal_chips": True},
            called="/v1/night rematch",
        )
        self.facts["rematch"] = until(
            lambda: (plan := night.game()["plan"]) and plan["equal_chips"] and only(plan, "lobby", "equal_chips"),
            "a rematch with equal chips",
        )

    def quorum(self):
        """Restored validators are still in doubt, find each other by the addresses in their backups, and jump."""
        made = self.made["quorum"]
        night, (first, second, *_) = Season(self.product, self.at("quorum"), made["names"], 47761), made["names"]
        node = night.start(first, "node")
        self.facts["in doubt"] = without(only(node.get("/v1/status"), *STATUS_KEYS), "snapshot") | {
            "rules": node.get("/v1/changes?stale")["rules"]
        }
        for name in night.names[1:]:
            night.start(name, "node")
        until(
            lambda: (
                self.product.call(
                    "transfer", night[second].ready["address"], "1", "--idempotency-key", "k", data=node.data
                ).returncode
                == 0
            ),
            "a transfer",
        )
        self.facts["chips of a validator"] = night.balance(second)
        self.expect(node.get("/v1/status")["view"] > made["view"] + 2**20, "restored validators play on without a jump")
        jumps = [it for each in night.values() for it in each.get("/v1/diagnostics") if it["kind"] == "jumped"]
        self.expect(
            jumps and jumps[0].keys() == self.product.json("status", data=node.data)["diagnostics"][0].keys(),
            f"the diagnostics of a jump are {jumps}",
        )
        metrics = node.request("GET", "/v1/metrics")[2]
        self.interface["metrics"] = only(
            dict(re.findall(r"^# TYPE bitcraps_(\S+) (\S+)$", metrics, re.MULTILINE)), *METRICS
        )
        self.interface["causes of stalls"] = dict.fromkeys(
            re.findall(r'^bitcraps_stalled\{.*cause="(\w+)"', metrics, re.MULTILINE), True
        )
