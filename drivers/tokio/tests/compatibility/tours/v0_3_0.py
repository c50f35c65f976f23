"""Checks the data of 0.3.0, and the commands and routes that it introduced.

The data was made with the clocks set back. When a network resumes, its link has expired, the house rolls at once, and
idle players lose their seats. Stored facts are therefore read from nodes without a quorum.
"""

import json
import re
import shutil
import tomllib
from pathlib import Path

from facts import MESSAGE_KEYS, STATUS_KEYS, only, without
from networks import Night
from product import until
from tours.base import BaseTour
from upgrade import Stored

STRATEGIES = {"strategies/conditions": 202, "strategies/progressions": 332, "strategies/changes": 91}
BUILT_IN = (
    "pass and two come",
    "3-point dolly",
    "knockout",
    "put 6 with odds",
    "place 6-8",
    "place inside",
    "buy 4-10",
    "lay 5-9",
    "world and big 6-8",
    "pass and place 6-8",
    "place 6-8 and move",
    "two numbers and two place",
    "place 6-8 and lay one",
    "iron cross with pass",
    "risk 12",
    "press and regress",
    "double tap",
    "squeeze play",
    "hammerlock",
    "dice doctor",
)
METRICS = "role", "light_clients", "subscribers", "mempool_congested", "mempool_evictions", "block_build_failures"


class Tour(BaseTour):
    NETWORK = Stored("friday", ("anna",), "receipts/last.json")
    PARTS = "files", "directories", "stored_state", "exit_codes", "successor", "friday", "saturday", "simulations"

    def files(self):
        """Receipts of a hosted table, hands and strategies."""
        receipts = sorted(Path(self.at("receipts")).iterdir())
        self.facts["receipts"] = {
            path.name: without(
                self.json("verify", path, "--genesis", "friday/anna/genesis")["shows"], "receipt", "version"
            )
            for path in receipts
        }
        self.facts["hands"] = self.replayed_hands()
        # Which dice a seed gives may change; what a strategy bets in a hand may not, beyond chance.
        for strategy, usual in STRATEGIES.items():
            found = self.json(
                "hand",
                "simulate",
                strategy,
                "--hands",
                "5,000",
                "--seed",
                "7",
                "--session",
                "5",
                "--threads",
                "1",
                called="bitcraps hand simulate of release 3",
            )
            self.expect(
                abs(found["bet_per_hand"] / usual - 1) < 0.1,
                f"{strategy} bet about {usual} chips a hand, and bets {found['bet_per_hand']}",
            )
        for strategy in BUILT_IN:
            self.exit("hand", "simulate", strategy, "--hands", "10", "--threads", "1")

    def directories(self):
        """Journals under rules 3, audit logs and a backup."""
        for name in sorted(
            {
                str(segment.parents[1].relative_to(self.home))
                for segment in Path(self.home).glob("*/*/journal/*.journal")
            }
        ):
            self.facts[f"journal of {name}"] = self.journal(name)
            self.facts[f"audit log of {name}"] = self.json("audit", "report", data=name)
        self.json("key", "import", data="restored", stdin=self.made["friday"]["phrase"])
        self.facts["backup"] = self.json(
            "backup", "restore", "--target", "./backups", data="restored", called="bitcraps backup restore backups"
        )

    def stored_state(self):
        """Games, standings, names and member lists, read from a node without a quorum."""
        made = self.made["friday"]
        for name in "friday/cora", "saturday/hana", "heirs/dirk":
            node = self.product.alone(shutil.copytree(self.at(name), self.at("alone", name)))
            status = node.get("/v1/status")
            here = self.facts[f"state of {name}"] = without(only(status, *STATUS_KEYS, "private"), "snapshot") | {
                "members": status.get("members"),
                "votes": status["abstains"] is None,
            }
            here["changes"] = without(node.get("/v1/changes"), *MESSAGE_KEYS, "known_rules", "called")
            here["supply"] = node.get("/v1/supply")
            here["games"] = [
                without(self.http(node, "GET", f"/v1/games/{game['host']['peer']}"), "expired")
                for game in self.http(node, "GET", "/v1/games")
            ]
            here["tables"] = [node.get(f"/v1/tables/{table['id']}") for table in node.get("/v1/tables")]
            here["history"] = self.history(node, "since=0")
            here["activity"] = self.http(node, "GET", "/v1/activity?after=0")
            if name != "saturday/hana":
                here["accounts"] = {
                    who: node.get(f"/v1/accounts/{address}") for who, address in made["addresses"].items()
                }
                here["labels"] = node.get(f"/v1/labels?keys={','.join(made['addresses'].values())}")
            if name == "friday/cora":
                self.expect(
                    status["height"] >= made["height"],
                    f"height {made['height']} was final, and {name} is at {status['height']}",
                )
                self.standings(node, here)
            if name == "saturday/hana":
                final = self.made["saturday"]["final_at_least"]
                self.expect(
                    status["height"] >= final,
                    f"height {final} was final before the kill, and {name} is at {status['height']}",
                )
                here["next members"] = without(
                    self.json(
                        "network", "rotate", "--dry-run", data=node.data, called="bitcraps network rotate --dry-run"
                    ),
                    "explanation",
                    "digest",
                )
            node.stop()

    def standings(self, node, here):
        """What a player is shown of a game."""
        here["seat"] = only(
            node.get("/v1/tables/1/seat"), "seated", "away", "balance", "on_table", "bets", "names", "labels"
        )
        here["pages"] = self.http(node, "GET", "/v1/history/pages?from=0")
        here["by name"] = [node.get(f"/v1/accounts/{label}")["peer"] for label in ("LOU", "Cora%20M%C3%BCller")]
        here["standings"] = self.json("standings", "--stale", data=node.data, called="bitcraps standings")
        here["spreadsheet"] = self.spreadsheet("--stale", data=node.data)
        self.json("game", "show", "--host", "anna", "--stale", data=node.data, called="bitcraps game show")
        self.exit("balance", "bert", "--stale", data=node.data, called="balance of an ambiguous name")

    def exit_codes(self):
        """The new commands and settings without a running node, and invalid calls."""
        tools = (
            "show",
            "admit --all",
            "decline x",
            "rebuy x 5",
            "remove x --table 1",
            "readmit x",
            "mute x",
            "unmute x",
            "pause",
            "resume",
            "last-hand --cancel",
            "revoke",
            "forget x",
        )
        for call in (
            *(f"game {tool}" for tool in tools),
            "game return x K7Q-M2X-PD4",
            "game key-copies off",
            "game host-link --new --remote",
            "game admit",
            "rebuy",
            "standings --csv",
            "name --clear",
            "invite --group --players 6 --chips 500 --expires 90m --approve --new-link",
            "transfer x 5 --idempotency-key k",
            "network apply --withdraw",
            "network confirm x y",
            "network decline x",
            "network withdraw",
            "network rotate --dry-run --without-undecided",
            "host another --listen off",
            "host --players 129",
            "host --private --listen off",
            "export-page page",
            "network successor verify nowhere",
            "network successor verify network.successor --network saturday/hana/genesis",
        ):
            self.exit(*call.split(), data="friday/anna")
        file = self.at("new-settings.toml")
        values = {
            name: ",".join(value) if isinstance(value, list) else value
            for name, value in tomllib.loads(Path(file).read_text()).items()
        }
        for how, arguments, env in (
            ("file", ("--config", file), {}),
            ("variables", (), {f"BITCRAPS_{name.upper()}": value for name, value in values.items()}),
        ):
            shown = self.json("config", "show", *arguments, env=env, called="bitcraps config show")["settings"]
            self.facts[f"settings by {how}"] = {
                it["name"]: it["value"].replace(self.home, "~") for it in shown if it["name"] in values
            }

    def successor(self):
        """The stored successor file still verifies, a player joins with it, and its network goes on."""
        heirs, before = (
            Night(self.product, self.at("heirs"), [*self.made["heirs"]["names"], "cora"], 47751),
            self.facts["state of heirs/dirk"]["accounts"]["cora"]["balance"],
        )
        self.facts["successor"] = without(
            self.json("network", "successor", "verify", "network.successor", data="friday/cora"), *MESSAGE_KEYS
        )
        self.json(
            "network",
            "successor",
            "join",
            "network.successor",
            "--into",
            heirs.at("cora"),
            data="friday/cora",
            called="bitcraps network successor join",
        )
        card = self.product.run("key", "card", data=self.at("friday/cora"))
        self.json(
            "network",
            "successor",
            "found",
            "--validator",
            card,
            "--private",
            "--out",
            "another.successor",
            data="friday/cora",
        )
        for name in "bert", "cora":
            heirs.start(name, "node", *heirs.bootstrap_flags(name))
        heirs.run("cora", "transfer", "dirk", "1")
        self.expect(heirs.balance("cora") == before - 1, "an heir has other chips")

    def friday(self):
        """The next Friday: `host` begins a night with the stored table, link, spare key and idempotency keys."""
        made = self.made["friday"]
        night, stored = Night(self.product, self.at("friday"), made["names"]), self.facts["state of friday/cora"]
        hosting = self.record("bitcraps host", night.host(*made["flags"]))
        anna = night["anna"]
        self.expect(
            (hosting["night"], hosting["table"], hosting["is_new_link"]) == (made["nights"] + 1, 1, False),
            f"the next night is announced as {hosting}",
        )
        for name in "cora", "ida", "lou":
            night.start(name, "node")
        self.expect(night["lou"].get("/v1/status")["light"], "a light node does not stay light")
        self.expect(
            until(lambda: self.proved_balance(night.at("lou")), "a light node's proof")
            == stored["accounts"]["lou"]["balance"],
            "a light node has other chips",
        )
        for name, link in ("newcomer", made["link"]), ("routed", made["routed"]):
            joined = self.record(
                "bitcraps join with a group link",
                night.join(name, link, *(["--light"] if name == "routed" else ["--name", "Newcomer"])),
            )
            self.expect(
                joined["game"] == joined["game"] | {"state": "joined", "amount": hosting["buy_in"], "table": 1},
                f"the stored link of {name} leads to {joined}",
            )
        self.idempotency_keys(night)
        self.return_spare_key(anna, made["addresses"]["maya"])
        self.play_on(night, stored, "cora")
        self.tools(night)
        metrics = dict(re.findall(r"^# TYPE (\S+) (\S+)$", self.http(anna, "GET", "/v1/metrics"), re.MULTILINE))
        self.interface["metrics"] = only(metrics, *(f"bitcraps_{name}" for name in METRICS))

    def idempotency_keys(self, night):
        """Stored keys return what they returned, and pay nothing again."""
        made, before = self.made["friday"], night.balance("ida")
        again = self.json(
            "transfer",
            made["addresses"]["cora"],
            "17",
            "--idempotency-key",
            "order-17",
            data="friday/ida",
            called="bitcraps transfer",
        )
        self.expect(
            (again["id"], again["state"]) == (made["keyed"]["transfer"], "final"),
            f"a stored idempotency key leads to {again}",
        )
        with night["ida"].open(
            "POST",
            "/v1/invitations",
            '{"chips":40}',
            {"Content-Type": "application/json", "Idempotency-Key": "guest 1"},
        ) as answer:
            self.expect(
                json.load(answer).get("ticket") == made["keyed"]["ticket"],
                "a stored idempotency key leads to another ticket",
            )
        self.exit(
            "transfer",
            made["addresses"]["cora"],
            "18",
            "--idempotency-key",
            "order-17",
            data="friday/ida",
            called="transfer with the idempotency key of another",
        )
        self.expect(night.balance("ida") == before, "a stored idempotency key pays twice")
        night.stop("ida")

    def tools(self, night):
        """The host's tools and an application, as commands and as requests."""
        anna, newcomer = night["anna"], night["newcomer"].ready["address"]
        self.json("rebuy", data="friday/newcomer")
        night.catch_up("anna")
        for call in (
            "rebuy Newcomer 5",
            "mute Newcomer",
            "unmute Lou",
            "remove Newcomer",
            "readmit Newcomer",
            "pause",
            "resume",
        ):
            self.json("game", *call.split(), data=anna.data)
        self.submit(anna, "grant", player=newcomer, amount=1)
        self.submit(anna, "forget", player=newcomer)
        self.submit(anna, "start_night", table=1, buy_in=300)
        self.json("invite", "--group", "--new-link", "--link", data=anna.data, called="bitcraps invite --group")
        self.http(
            anna,
            "POST",
            "/v1/group-invitations",
            {
                "buy_in": 5,
                "places": 2,
                "expires_in_seconds": 600,
                "needs_approval": True,
                "new_link": False,
                "table": 1,
            },
        )
        self.json("game", "revoke", data=anna.data)
        night.catch_up("cora")
        self.json("network", "apply", data="friday/cora")
        until(
            lambda: (
                [it["peer"] for it in anna.get("/v1/changes")["applicants"]]
                == [night["cora"].get("/v1/status")["peer"]]
            ),
            "a new application replacing the expired one",
        )
        self.json("network", "decline", "Cora Müller", data=anna.data)
        self.json("game", "last-hand", data=anna.data)

    def saturday(self):
        """The private night that was killed: its bets go on, a waiting player is admitted, its link has expired, and
        its member list is carried over."""
        made, stored = self.made["saturday"], self.facts["state of saturday/hana"]
        night = Night(self.product, self.at("saturday"), made["names"], 47761)
        for name in *made["validators"], "pia", "walt":
            night.start(name, "node")
        self.play_on(night, stored, "pia")
        self.json("game", "admit", "--all", data="saturday/hana")
        self.expect(night.balance("walt") == stored["games"][0]["buy_in"], "the waiting player does not get the buy-in")
        self.facts["expired link"] = night.join("late", made["link"])["game"]["state"]
        night.stop("late")
        rotated = self.json("network", "rotate", "--yes", data="saturday/hana", called="bitcraps network rotate --yes")
        self.facts["members of the next key"] = {
            group: {it["peer"]: it["reason"] for it in rotated[group]} for group in ("members", "left_out")
        }
        if stored["private"]["endorsements_needed"] == 1:
            until(lambda: night["walt"].get("/v1/status")["private"]["version"] == 2, "a new key")
