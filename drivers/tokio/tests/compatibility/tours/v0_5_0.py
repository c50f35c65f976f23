"""Checks the data of 0.5.0, and the commands and routes that it introduced.

`host` continues an old night only if it had a recent roll, but not in the last minute. So `end_break` runs first, and
`continue_night` last.
"""

import json
import shutil
import signal
import time
from pathlib import Path
from xml.etree import ElementTree

from facts import MESSAGE_KEYS, STATUS_KEYS, only, without
from networks import DISK, Season
from product import TIMEOUT, Product, until
from tours.base import SWARM, BaseTour
from upgrade import Stored

ANNA = "club/anna"


def results(nights):
    return [
        {
            row["player"]["peer"]: only(row, "bought_in", "net", "has_bet", "place")
            for row in night["tonight"]["players"]
        }
        for night in nights
    ]


class Tour(BaseTour):
    NETWORK = Stored("club", ("anna",), "club.receipt")
    PARTS = (
        "end_break",
        "files",
        "directories",
        "stored_state",
        "restores",
        "lost_laptop",
        "partners",
        "simulations",
        "verdicts",
        "continue_night",
    )
    rolled_at = None

    def with_phrase(self, name):
        self.product.run("key", "import", data=self.at(name), stdin=self.made["club"]["phrase"])
        return name

    def later(self):
        """A copy of the game in another working directory, so that it has a second disk of its own."""
        product = Product(self.product.binary, self.at("later"))
        product.running = self.product.running
        return Season(product, product.home, ("anna", "bert"))

    def files(self):
        """A receipt from after a jump, and files as they are pasted."""
        self.facts["receipt"] = without(
            self.json("verify", "club.receipt", "--genesis", f"{ANNA}/genesis")["shows"], "receipt", "version"
        )
        self.facts["hands"] = self.replayed_hands()
        self.facts["odds"] = {
            bet: self.product.json("odds", bet, "--rules", "rules.json") for bet in ("field", "hard:4", "hard:8")
        }
        shown = {
            it["name"]: it["value"]
            for it in self.product.json("config", "show", "--config", "settings.toml")["settings"]
        }
        self.facts["settings"] = only(shown, "profile", "history", "log_format", "chat")
        for plain in sorted(Path(self.at("strategies")).glob("*.plain")):
            bets = {
                self.product.json("hand", "simulate", path, "--hands", "200", "--seed", "7", "--threads", "1")[
                    "bet_per_hand"
                ]
                for path in (plain, plain.with_suffix(""))
            }
            self.expect(len(bets) == 1, f"the strategy {plain.stem} no longer means the same as its plain form: {bets}")

    def directories(self):
        """Journals with jumps, the recorded results of a season, and backups, where no node runs."""
        for name in ANNA, "club/bert", "club/old", *(f"partners/{name}" for name in self.made["partners"]["names"]):
            self.facts[f"journal of {name}"] = self.journal(name)
        self.facts["nights"] = self.nights(ANNA)
        self.facts["spreadsheet"] = self.spreadsheet("--nights", data=self.at(ANNA))
        for target in "disk", "kept":
            self.facts[f"backups in {target}"] = [
                self.json("backup", verb, "--target", self.at(target), data=ANNA) for verb in ("list", "verify")
            ]
        for call in (
            "break",
            "game again",
            "game goal off",
            "game goal many",
            "game forget --absent",
            "game restore --link nonsense",
            "node --remove-dealers maybe",
        ):
            self.exit(*call.split(), data=ANNA, called=f"{call} of a stopped host")

    def stored_state(self):
        """The state in a break and the history across jumps, read from a node without a quorum."""
        for name in "club/bert", f"partners/{self.made['partners']['names'][-1]}":
            node = self.product.alone(self.copy(name, f"alone/{name}"))
            here = self.facts[f"state of {name}"] = without(
                only(node.get("/v1/status"), *STATUS_KEYS, "private"), "snapshot"
            )
            here["changes"] = without(node.get("/v1/changes"), *MESSAGE_KEYS, "known_rules", "called")
            here["games"] = [
                without(node.get(f"/v1/games/{game['host']['peer']}"), "expired", "plan")
                for game in node.get("/v1/games")
            ]
            here["history"] = self.history(node, "since=%30")
            if name == "club/bert":
                here["table"] = node.get(f"/v1/tables/{here['games'][0]['table']}")
            node.stop()

    def restores(self):
        """An old copy knows its second disk and is restored from it; the season also returns from a renamed backup, a
        link and an export."""
        self.exit(
            "host", "--listen", "off", "--web", "off", data="club/old", called="host of an old copy", timeout=TIMEOUT
        )
        self.facts["old copy"] = only(
            self.json("game", "restore", data="club/old", called="bitcraps game restore of an old copy"),
            "changed",
            "height",
            "lost_blocks",
            "privacy_unknown",
        )
        self.product.run(
            "backup",
            "restore",
            "--target",
            self.at("kept"),
            "before-upgrade.backup",
            data=self.at(self.with_phrase("renamed")),
        )
        shutil.copytree(self.at("kept"), self.at("bare"), ignore=shutil.ignore_patterns("*.files"))
        for name, link in ("unknown", ()), ("linked", ("--link", self.made["club"]["link"])):
            restored = self.json(
                "game",
                "restore",
                "--target",
                self.at("bare"),
                *link,
                data=self.with_phrase(name),
                called="bitcraps game restore without .files",
            )
            self.facts[f"{name} secrets"] = only(restored, "height", "privacy_unknown") | {
                "files": dict.fromkeys(restored["files"], True)
            }
        self.facts["imported"] = self.json(
            "game", "import", "club.game", data="imported", called="bitcraps game import"
        )
        for name in "renamed", "imported":
            self.expect(self.nights(name) == self.facts["nights"], f"the {name} game has other standings")

    def verdicts(self):
        """The simulator's verdicts on stored runs and shards, also as JUnit XML."""
        sim = self.product.beside("bitcraps-sim")
        sim.run(*SWARM, "--shard", "1/2", "--json", "again.jsonl")
        stored, again = (json.loads(Path(self.at(name)).read_text()) for name in ("sim/more/1.jsonl", "again.jsonl"))
        self.expect(
            stored.keys() <= again.keys()
            and all(stored[key].keys() <= again[key].keys() for key in ("tested", "requested", "swarm")),
            "a swarm's report lacks keys",
        )
        self.expect(again["tested"]["blocks_with_generated_key"] > 0, f"a plain scenario tests {again['tested']}")
        for call, code, cases, failed in (
            ("replay sim/more/rollback.sim", 0, {"seed 1"}, set()),
            ("replay sim/more/incomplete.sim", 14, {"seed 1"}, {"coverage"}),
            ("merge sim/more/0.jsonl sim/more/1.jsonl", 0, {"seed 1", "seed 2"}, set()),
            ("merge sim/more/0.jsonl", 14, {"seed 2"}, {"completion"}),
        ):
            done = sim.call(*call.split(), "--junit", "junit.xml")
            self.expect(
                done.returncode == code,
                f"bitcraps-sim {call} exited with {done.returncode} instead of {code}: {done.stderr[-300:]}",
            )
            found = {
                case.get("name"): case.find("failure") is not None
                for case in ElementTree.parse(self.at("junit.xml")).findall("testsuite/testcase")
            }
            self.expect(
                cases <= found.keys() and set(filter(found.get, found)) == failed,
                f"the JUnit file of {call} has the cases {found}",
            )
        self.expect(
            sim.json("merge", "sim/more/0.jsonl", "sim/more/1.jsonl")["verdict"] == "passed",
            "stored shards have another verdict",
        )

    def lost_laptop(self):
        """The laptop is lost: the phrase and the second disk return the season, with its privacy, link, spare key and
        bot."""
        made, stored = self.made["club"], self.facts["state of club/bert"]
        restored = self.json(
            "game",
            "restore",
            "--target",
            DISK,
            data=self.with_phrase("club/new"),
            called="bitcraps game restore --target",
        )
        self.facts["restored"] = only(restored, "changed", "height", "time_ms", "lost_blocks", "privacy_unknown")
        self.expect(self.nights("club/new") == self.facts["nights"], "a restored game has other standings")
        cards = {self.product.run("key", "card", data=self.at(name, "bots/1")) for name in (ANNA, "club/new")}
        self.expect(len(cards) == 1, "a restored game has another bot")
        night = Season(self.product, self.at("club"), ("new", "bert"))
        hosting = night.host(*made["flags"])
        self.expect(hosting["short_code"] == made["short_code"], f"a restored game has another link: {hosting}")
        self.expect(
            (night["new"].get("/v1/status")["private"] is None) == (stored["private"] is None),
            "a restored game has another privacy",
        )
        self.return_spare_key(night["new"], made["maya"])
        self.tools(night)
        self.expect(
            results(self.nights("club/new")[:2]) == results(self.facts["nights"][:2]),
            "closed nights have other results",
        )
        night["new"].process.send_signal(
            signal.SIGHUP if signal.getsignal(signal.SIGHUP) != signal.SIG_IGN else signal.SIGTERM
        )
        self.exits["host when its terminal closes"] = night["new"].process.wait(TIMEOUT)
        last = self.product.json("store", "check", data=night.at("new"))["newest_block"]
        self.expect(
            self.product.json("backup", "verify", "--target", DISK, data=night.at("new"))["height"] == last,
            "a stop does not continue the stored backups",
        )

    def tools(self, night):
        """A break, the night's settings, forgetting, and a rematch."""
        host = night[night.names[0]]
        night.start("bert", "node")

        # The command gives up after 15 seconds.
        def table_is(paused, *call):
            night.catch_up("bert")
            self.product.call("sit", night.game()["table"], data=night.at("bert"))
            self.product.call(*call, data=night.at("bert"))
            return night.game()["paused"] == paused

        until(lambda: table_is(True, "break"), "a break")
        self.facts["a break"] = only(night.game()["plan"]["hold"], "kind", "by")
        until(lambda: table_is(False, "break", "--end"), "the end of a break")
        self.interface["settings by command"] = [
            without(self.json("game", *call.split(), data=host.data), "max_bots")
            for call in ("goal off", "rebuys 3", "bots 0")
        ]
        requests = (
            {"type": "set_goal", "rolls": 70},
            {"type": "set_rebuys", "limit": None},
            {"type": "set_bots", "count": 0},
            {"type": "show"},
        )
        self.interface["settings by request"] = [
            without(self.http(host, "POST", "/v1/night", it, called=f"/v1/night {it['type']}"), "max_bots")
            for it in requests
        ]
        self.exit("game", "again", data=host.data, called="game again at an open table")
        self.facts["absent"] = sorted(
            row["player"]["peer"]
            for row in self.json(
                "game", "forget", "--absent", "3", data=host.data, called="bitcraps game forget --absent"
            )["members"]
        )
        self.product.run("game", "last-hand", data=host.data)

        # The stored hand may go on, and then ends only once nobody sits.
        def is_closed():
            self.product.call("stand", night.game()["table"], data=night.at("bert"))
            return night.game()["round"] is None

        until(is_closed, "the table closing")
        before = night.game()["night"]
        self.json("game", "again", data=host.data)
        self.expect(
            (night.game()["night"], night.game()["plan"]["goal"]["rolls"]) == (before + 1, 70),
            f"a rematch leads to {night.game()}",
        )
        self.expect(
            "\nbitcraps_log_dropped_lines_total " in host.request("GET", "/v1/metrics")[2],
            "the metric of dropped lines is gone",
        )

    def partners(self):
        """Validators that had jumped together start again after a kill, and decide."""
        night = Season(self.product, self.at("partners"), self.made["partners"]["names"], 47761)
        first, second = night.names[:2]
        night.start_validators()
        until(
            lambda: (
                self.product.call("transfer", second, "1", "--idempotency-key", "k", data=night.at(first)).returncode
                == 0
            ),
            "a transfer",
        )
        self.facts["chips of a partner"] = night.balance(second)

    def end_break(self):
        """The stored break is ended, and the stored hand goes on."""
        for name in ANNA, "club/bert", "disk":
            self.copy(name, f"later/{Path(name).name}")
        night = self.later()
        anna, bert = (night.start(name, "node") for name in night.names)
        table = night.game()["table"]

        # Only a roll that decides a bet keeps a night going.
        def has_bet():
            self.product.call("game", "resume", data=anna.data)
            night.catch_up("bert")
            self.product.call("sit", table, data=bert.data)
            round = night.game()["round"]
            return (
                self.product.call("bet", table, "field", "1", "--round", round, data=bert.data).returncode == 0
                and round
            )

        round = until(has_bet, "a bet after the break")
        until(
            lambda: (
                self.product.call("roll", table, "--round", round, data=bert.data) and night.game()["round"] > round
            ),
            "a roll",
        )
        self.history(anna, "last=1")
        night.stop("anna", "bert")
        self.rolled_at = time.monotonic()

    def continue_night(self):
        """The stored night continues, with the goal and the limit that the host had typed instead of those of the
        command."""
        if self.rolled_at is None:
            return
        time.sleep(max(0, self.rolled_at + 62 - time.monotonic()))
        made, night = self.made["club"], self.later()
        hosting = night.host(*made["flags"])
        self.expect(hosting["night"] == len(self.facts["nights"]), f"the night does not continue: {hosting}")
        self.facts["plan"] = only(night.game()["plan"], "first_round", "goal", "rebuys")
        self.expect(
            self.facts["plan"]["goal"]["rolls"] == made["plan"]["goal"]["rolls"],
            f"the night has another plan: {self.facts['plan']}",
        )
        # This release keeps the choice in a file that no command shows. A later one may make it a setting.
        file, settings = (
            Path(night.at("anna"), "remove-dealers"),
            self.product.json("config", "show", data=night.at("anna"))["settings"],
        )
        shown = (
            [it["value"] for it in settings if it["name"] == "remove_dealers"]
            or file.exists()
            and file.read_text().split()
        )
        self.expect(shown in (["off"], ["false"]), f"--remove-dealers off is no longer remembered: {shown}")
