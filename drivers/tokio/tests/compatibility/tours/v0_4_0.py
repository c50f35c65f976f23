"""Checks the data of 0.4.0, and the commands and routes that it introduced.

The data was made with the clocks set back, so every start of `host` begins a new night.
"""

import json
import re
import shutil
import time
from pathlib import Path

from facts import MESSAGE_KEYS, STATUS_KEYS, only, without
from networks import Night
from product import WEB_PORT, fetch, first_json, page_request, until
from tours.base import BaseTour
from upgrade import Stored

ANNA = "friday/anna"


class Tour(BaseTour):
    # Anna was restored, and has not run since.
    NETWORK = Stored("friday", ("anna",), "receipts/friday.json", ("--accept-lost-journal",))
    PARTS = "files", "directories", "stored_state", "restores", "friday", "exported_game", "simulations"

    def files(self):
        """Receipts under rules 4, table phrases, and files in UTF-16."""
        for receipt, genesis in ("friday.json", f"{ANNA}/genesis"), ("redrawn.receipt", "receipts/redrawn.genesis"):
            self.facts[receipt] = without(
                self.json(
                    "verify", f"receipts/{receipt}", "--genesis", genesis, called=f"bitcraps verify of {receipt}"
                )["shows"],
                "receipt",
                "version",
            )
        self.facts["hands"] = self.replayed_hands()
        for strategy, usual in self.made["strategies"].items():
            bet = self.product.json("hand", "simulate", strategy, "--hands", "5,000", "--seed", "7", "--threads", "1")[
                "bet_per_hand"
            ]
            self.expect(abs(bet / usual - 1) < 0.1, f"{strategy} bet about {usual:.0f} chips a hand, and bets {bet}")
        self.interface["settings"] = {it["name"]: True for it in self.product.json("config", "show")["settings"]}

    def directories(self):
        """Journals, automatic backups and earlier nights, where no node runs."""
        for name in ANNA, "friday/cora", "friday/dirk", "cellar/hana", "cellar/pia":
            self.facts[f"journal of {name}"] = self.journal(name)
        for name in ANNA, "friday/cora", "cellar/hana":
            self.facts[f"nights of {name}"] = self.nights(name)
        self.facts["backups"] = backups = self.json("backup", "list", data=ANNA)
        self.facts["verified"] = [
            self.json("backup", "verify", *name, data=ANNA, called="bitcraps backup verify")
            for name in ((), *([it["name"]] for it in backups))
        ]
        self.facts["a night"] = self.json("standings", "--night", "3", data=ANNA, called="bitcraps standings --night")
        self.facts["spreadsheet"] = self.spreadsheet("--nights", data=self.at(ANNA))
        for call in (
            "standings --night 99",
            "standings --nights --tonight",
            "game skip",
            "game restore --dry-run",
            "game import hands.jsonl",
            "store reset",
            "game export cellar.game",
            "backup restore --dry-run",
            "host --approve --no-approve",
            "invite --no-approve",
            "invite --group --no-approve --idempotency-key k",
        ):
            self.exit(*call.split(), data=ANNA, called=f"{call} of a stopped host")

    def stored_state(self):
        """The state under rules 4 and the history across a restore, read from a node without a quorum."""
        for name in ANNA, "friday/cora", "cellar/pia":
            node = self.product.alone(self.copy(name, f"alone/{name}"))
            here = self.facts[f"state of {name}"] = without(
                only(node.get("/v1/status"), *STATUS_KEYS, "private"), "snapshot"
            )
            here["changes"] = without(node.get("/v1/changes"), *MESSAGE_KEYS, "known_rules", "called")
            here["games"] = [
                without(node.get(f"/v1/games/{game['host']['peer']}"), "expired") for game in node.get("/v1/games")
            ]
            here["tables"] = [node.get(f"/v1/tables/{table['id']}") for table in node.get("/v1/tables")]
            here["history"] = self.history(node, "since=0")
            if name == "friday/cora":
                seat = self.http(node, "GET", "/v1/tables/1/seat")
                here["causes"] = [
                    seat.get("cannot_roll_cause"),
                    {closed["cause"]["code"]: True for closed in seat["closed"]},
                ]
            node.stop()

    def restores(self):
        """Without its journal, the game returns from its automatic backups, from a chosen one, and from the journals
        that were set aside."""
        data, backups = self.copy(ANNA, "lost"), self.facts["backups"]
        for journal in Path(data).glob("journal*"):
            shutil.rmtree(journal)
        Path(data, "genesis").unlink()
        self.exit("host", "--listen", "off", "--web", "off", data=data, called="host without its journal")
        self.facts["restored"] = self.json("game", "restore", data=data)
        self.expect(self.nights(data) == self.facts[f"nights of {ANNA}"], "a restored game has other standings")
        self.facts["replaced"] = without(
            self.json(
                "backup",
                "restore",
                "--replace",
                backups[0]["name"],
                data=data,
                called="bitcraps backup restore --replace",
            ),
            "aside",
        )
        self.exit("host", "--listen", "off", "--web", "off", data=data, called="host behind its backups")
        for directory, aside in (
            (data, "journal.replaced-1"),
            (self.copy("friday/cora", "undone"), "journal.replaced-1"),
            (self.copy(ANNA, "salvaged"), "journal.damaged-1"),
        ):
            repaired = self.json(
                "store", "repair", "--from", aside, data=directory, called="bitcraps store repair --from"
            )
            self.facts[f"{aside} of {Path(directory).name}"] = only(
                repaired, "newest_block", "lost_blocks", "keeps_votes"
            )

    def resume(self, night, made, nights):
        """Starts `host`, and returns its announcement. The stored codes lead to a link on the stored terms, and the
        earlier nights stay."""
        hosting = self.record("bitcraps host with a short code", night.host(*made["flags"]))
        self.expect(
            (hosting["night"], hosting["short_code"]) == (len(nights) + 1, made["short_code"]),
            f"the next night is announced as {hosting}",
        )
        codes = made["short_code"]["code"], made["short_code"]["qr_link"].rpartition("/")[2]
        tickets = {
            self.record("POST /code, answered", page_request({"type": "redeem", "code": code}, "/code"))["ticket"]
            for code in codes
        }
        self.expect(tickets == {hosting["ticket"]}, "a stored code leads to another ticket")
        self.exits["GET /CODE of --web"] = fetch(WEB_PORT, f"/{codes[0]}")[0]
        self.facts[f"terms of {hosting['hosting']}"] = only(hosting, "buy_in", "places", "needs_approval") | {
            "days": round((hosting["expires_ms"] / 1000 - time.time()) / 86400)
        }
        results = lambda nights: [
            {row["player"]["peer"]: (row["bought_in"], row["net"]) for row in it["tonight"]["players"]} for it in nights
        ]
        self.expect(
            results(self.nights(night[night.names[0]].data))[: len(nights) - 1] == results(nights[:-1]),
            "earlier nights have other results",
        )
        return hosting

    def friday(self):
        """The restored game goes on, and a node that was left on the lost branch follows it after a reset."""
        made = self.made["friday"]
        night = Night(self.product, self.at("friday"), made["names"])
        hosting, anna = self.resume(night, made, self.facts[f"nights of {ANNA}"]), night["anna"]
        self.exit("node", "--listen", "off", data="friday/dirk", called="node on a lost branch")
        self.facts["reset"] = only(self.json("store", "reset", data="friday/dirk"), "blocks", "changed")
        for name in "cora", "dirk":
            night.start(name, "node")
        self.expect(
            night.join("newcomer", hosting["ticket"])["game"]["state"] == "joined",
            "the ticket of a code does not admit",
        )
        self.play_on(night, self.facts["state of friday/cora"], "cora")
        night.run("dirk", "sit", "1")
        night.catch_up("anna")
        self.json("game", "skip", data=ANNA)
        keyed = [
            self.json(
                "invite", "--group", "--approve", "--idempotency-key", "k", data=ANNA, called="bitcraps invite --group"
            )["expires_ms"]
            for _ in range(2)
        ]
        renewed = self.http(anna, "POST", "/v1/group-invitations", {"places": 3})
        self.expect(
            keyed[0] == keyed[1] and renewed["needs_approval"],
            f"a renewal is repeated, or forgets its terms: {keyed}, {renewed}",
        )
        self.expect(
            not self.product.json("invite", "--group", "--no-approve", data=anna.data)["needs_approval"],
            "--no-approve keeps the approval",
        )
        self.record("GET /network.json of --web", json.loads(fetch(WEB_PORT, "/network.json")[1]))
        checks = {
            check["name"] for check in first_json(self.product.call("doctor", "--json", data=anna.data))["checks"]
        }
        self.expect({"addresses", "link", "game backups", "dice"} <= checks, f"doctor checks only {checks}")
        self.interface["metrics"] = only(
            dict(re.findall(r"^# TYPE (\S+) (\S+)$", anna.request("GET", "/v1/metrics")[2], re.MULTILINE)),
            "bitcraps_remote_connections",
        )
        night.stop("anna")
        self.expect(
            self.product.json("backup", "verify", data=anna.data)["height"] > self.facts["verified"][0]["height"],
            "the stored backups are not continued",
        )
        self.json("game", "export", "friday.game", data=ANNA, called="bitcraps game export")

    def exported_game(self):
        """The exported game: it no longer starts where it was, and elsewhere it has its chips, codes, network key, bot
        and spare key."""
        made, nights = self.made["cellar"], self.facts["nights of cellar/hana"]
        self.exit(
            "game",
            "import",
            "cellar.game",
            data="cellar/new",
            env={"BITCRAPS_PASSPHRASE": "a wrong passphrase"},
            called="game import with a wrong passphrase",
        )
        self.product.environment["BITCRAPS_PASSPHRASE"] = made["passphrase"]
        try:
            self.exit("host", "--listen", "off", "--web", "off", data="cellar/hana", called="host of an exported game")
            self.exit("game", "import", "cellar.game", data="friday/bert", called="game import over another game")
            self.facts["imported"] = self.json(
                "game", "import", "cellar.game", data="cellar/new", called="bitcraps game import"
            )
            self.expect(
                self.facts["imported"]["height"] == made["height"] and self.nights("cellar/new") == nights,
                "an imported game has other standings",
            )
            night = Night(self.product, self.at("cellar"), ("new", *made["names"][1:]), 47761)
            self.resume(night, made, nights)
        finally:
            del self.product.environment["BITCRAPS_PASSPHRASE"]
        night.start("pia", "node")
        night.run("pia", "transfer", made["maya"], "1")
        self.return_spare_key(night["new"], made["maya"])
        members = lambda game: {row["player"]["peer"] for row in game["overall"]["players"]}
        until(lambda: night.table()["seats"], "the bot sitting down")
        self.expect(
            members(night.game()) == members(self.facts["state of cellar/pia"]["games"][0]),
            "an imported game has other players",
        )
