"""Checks the data of 0.2.0, and the commands and routes that it introduced."""

import csv
import json
import re
import shutil
import time
import tomllib
from pathlib import Path

from facts import STATUS_KEYS, only, without
from networks import Network
from product import MONITOR_PORT, WEB_PORT, Api, Events, fetch, first_json, until
from releases import RELEASED, Release
from tours.base import BaseTour
from upgrade import Stored

BANNED = "127.0.0.9"
PROBES = "live", "ready", "startup"


class Tour(BaseTour):
    NETWORK = Stored("club", ("anna", "emil", "fern", "gust"), "receipts/last.json")
    PARTS = (
        "files",
        "directories",
        "stored_state",
        "exit_codes",
        "settings",
        "without_peers",
        "live",
        "private_network",
        "upgrade",
    )

    def files(self):
        """Receipts of each epoch, hands and a strategy."""
        receipts = sorted(Path(self.at("receipts")).iterdir())
        self.facts["receipts"] = {
            path.name: without(
                self.json("verify", path, "--genesis", "club/anna/genesis")["shows"], "receipt", "version"
            )
            for path in receipts
        }
        self.facts["by a header"] = self.json(
            "verify", "receipts/last.json", "--header", "header", called="bitcraps verify"
        )["holds"]
        self.facts["hands"] = self.replayed_hands()
        # Which dice a seed gives may change; what a strategy bets in a hand may not, beyond chance.
        flags = (
            "--hands",
            "2,000",
            "--seed",
            "7",
            "--bankroll",
            "300",
            "--session",
            "10",
            "--threads",
            "1",
            "--rules",
            "standard",
            "--svg",
            "chart.svg",
        )
        for strategy, usual in (
            ("./strategy", 207),
            ("3-point molly", 142),
            ("iron cross", 91),
            ("pass line with odds", 59),
        ):
            bet = self.json("hand", "simulate", strategy, *flags, called="bitcraps hand simulate")["bet_per_hand"]
            self.expect(abs(bet / usual - 1) < 0.1, f"{strategy} bet about {usual} chips a hand, and bets {bet}")

    def directories(self):
        """Journals, audit logs and backups that reach over several epochs."""
        for journal in sorted(Path(self.home).glob("*/*/journal")):
            if (journal.parent / "light").exists():
                continue
            name = str(journal.parent.relative_to(self.home))
            self.facts[f"journal of {name}"] = self.journal(name)
            if (journal.parent / "audit").exists():
                self.facts[f"audit log of {name}"] = self.json("audit", "report", data=name)
        for place, phrase in self.made["club"]["phrases"].items():
            lost = f"club/from-{place}"
            self.json("key", "import", data=lost, stdin=phrase)
            listed, verified, restored = (
                self.json(
                    "backup", command, "--target", f"./{place}", data=lost, called=f"bitcraps backup {command} backups"
                )
                for command in ("list", "verify", "restore")
            )
            self.facts[place] = [
                [only(backup, "name", "full", "after", "height") for backup in listed],
                verified,
                restored,
            ]

    def stored_state(self):
        """The stored state after several epochs, read from a node without a quorum."""
        made = self.made["club"]
        pia, snapshot, killed = made["addresses"]["pia"], made["validators"][1], made["validators"][-1]
        for name in [f"club/{name}" for name in ("anna", "pia", "bert", snapshot, killed, "short", "from-backups")] + [
            "private/anna"
        ]:
            copy = shutil.copytree(self.at(name), self.at("alone", name))
            # Bans end by the clock, so renew this one.
            if name == "club/bert":
                faults = Path(copy, "faults")
                faults.write_bytes(int(time.time() * 1000).to_bytes(8, "little") + faults.read_bytes()[8:])
            node = self.product.alone(copy)
            status = self.http(node, "GET", "/v1/status")
            here = self.facts[f"state of {name}"] = without(
                only(status, *STATUS_KEYS, "private", "bans", "marked"), "snapshot", "seconds", "what", "called"
            )
            here["votes"] = status["abstains"] is None
            here["changes"] = without(self.http(node, "GET", "/v1/changes"), "state", "known_rules", "what", "called")
            here["supply"] = node.get("/v1/supply")
            if name == "club/anna":
                self.expect(
                    all(status[key] == made[key] for key in ("height", "state_root", "epoch")),
                    f"{name} has another state than it was stopped with",
                )
                here["tables"] = [node.get(f"/v1/tables/{table}") for table in (1, 2)]
                here["accounts"] = {
                    who: node.get(f"/v1/accounts/{address}") for who, address in made["addresses"].items()
                }
                here["bank"] = self.history(node, "table=1&last=1000")["bank"]
                here["of another"] = self.history(node, f"player={pia}&last=3")["account"]
                for round in made["rounds"]:
                    here[f"receipt {round}"] = without(
                        node.get(f"/v1/tables/1/rolls/{round}/receipt?player={pia}"),
                        "receipt",
                        "version",
                        "signers",
                        "sharers",
                    )
            if name == "club/pia":
                self.player_views(node, here)
            node.stop()
        for name in ("club/lou", "club/sue"):
            node = self.product.node(self.at(name), "node", "--light", "--listen", "off")
            self.facts[f"state of {name}"] = only(node.get("/v1/status"), "height", "epoch", "state_root")
            node.stop()

    def player_views(self, node, here):
        """A player's seat, history and events."""
        seat = self.http(node, "GET", "/v1/tables/1/seat")
        here["seat"] = only(seat, "seated", "round", "point", "shooter", "balance", "on_table", "bets", "names")
        here["history"] = self.history(node, "since=0")
        for flags in (
            (),
            ("hall", "--last", "5"),
            ("--since", "2020-01-01", "--player", self.made["club"]["addresses"]["anna"]),
        ):
            self.json("history", *flags, "--stale", data=node.data, called="bitcraps history")
        here["spreadsheet"] = [
            {**row, "results": ""}
            for row in csv.DictReader(
                self.product.run("history", "--last", "20", "--csv", "--stale", data=node.data)
                .lstrip("\ufeff")
                .splitlines()
            )
        ]
        bookmark = self.made["club"]["bookmark"]
        for how, query, headers in (
            ("block 0", "?after=0", {}),
            ("an event", f"?after={bookmark}", {}),
            ("the last event", "", {"Last-Event-ID": bookmark}),
        ):
            events = Events(node, path=f"/v1/events{query}", headers=headers)
            until(
                lambda events=events: any(
                    event["type"] == "finalized" and event["height"] == here["height"] for event in events.received
                ),
                f"the events after {how}",
            )
            heights = [event["height"] for event in events.received if event["type"] == "finalized"]
            self.expect(
                heights == list(range(heights[0], here["height"] + 1)),
                f"the events after {how} do not have each block once",
            )
            here[f"events after {how}"] = [
                heights[0],
                [only(event, "table", "round", "dice") for event in events.received if event["type"] == "settled"],
            ]
        self.record_events(events, "missed", "finalized", "settled")
        self.record_events(Events(node, path="/v1/events?snapshot"), "snapshot")
        with node.open("GET", "/v1/events?after=0", headers={"Accept": "text/event-stream"}) as lines:
            fields = {lines.readline().partition(b":")[0] for _ in range(30)}
            self.expect(
                {b"id", b"data"} <= fields and lines.getheader("Content-Type").startswith("text/event-stream"),
                "there are no server-sent events",
            )

    def exit_codes(self):
        """Exit codes of the new commands without a running node, and of invalid calls."""
        for call in (
            "health",
            *(f"health {probe}" for probe in PROBES),
            "health nonsense",
            "name anna --no-wait",
            "cancel",
            "history",
            "history 1 --since 2d --csv",
            "play 1 --plain",
            "table odds 1",
            "table open den 5000 --min 5 --max 500 --odds 10x --rules crapless",
            "table fund 1 5 --gift",
            "bet 1 place 6 $12",
            "bet 1 don't pass 1,000",
            "down 1 place 6 6",
            "odds place 6",
            "invite --link",
            "network changes",
            "network change --remove anna --rules 2",
            "network approve anna",
            "network upgrade",
            "config show",
            "config check",
            "config template",
            "man",
            "man --out manual",
            "hand simulate no such strategy",
            *(f"completions {shell}" for shell in ("bash", "zsh", "fish")),
            *(f"config check --log-format {form}" for form in ("text", "json", "logfmt", "nonsense")),
            "node --listen off --security production",
            "verify receipts/last.json",
            "verify receipts/last.json --genesis private/anna/genesis",
        ):
            self.exit(*call.split(), data="club/anna")
        self.json("bugreport", "--out", "report.tar", data="club/anna")
        self.check_doctor("club/anna", "a stopped node", "settings", "identity", "network", "journal")
        self.exit(
            "config",
            "check",
            data="club/anna",
            env={"BITCRAPS_LINKS": "many"},
            called="config check with a wrong setting",
        )
        found = first_json(
            self.exit(
                "doctor",
                "--json",
                data="club/anna",
                env={"BITCRAPS_LINKS": "many"},
                called="doctor with a wrong setting",
            )
        )
        self.expect(
            any(check["name"] == "settings" and not check["ok"] and check["next"] for check in found["checks"]),
            "doctor does not find a wrong setting",
        )

    def check_doctor(self, data, what, *well):
        """Requires only the named checks of `doctor` to pass, because others depend on the machine."""
        found = self.record("bitcraps doctor", first_json(self.product.call("doctor", "--json", data=self.at(data))))
        self.expect(
            set(well) <= {check["name"] for check in found["checks"] if check["ok"]}, f"of {what} doctor says {found}"
        )

    def settings(self):
        """Every newer setting: in a configuration file, as flags, and as variables."""
        file, unset = self.at("every-setting.toml"), {"BITCRAPS_LAN": "", "BITCRAPS_LOG": ""}
        text = lambda value: ",".join(value) if isinstance(value, list) else "off" if value is False else str(value)
        values = {name: text(value) for name, value in tomllib.loads(Path(file).read_text()).items()}
        flags = [
            word
            for name, value in values.items()
            if name not in ("light", "backup")
            for word in (f"--{name.replace('_', '-')}", value)
        ]
        variables = {f"BITCRAPS_{name.upper()}": value for name, value in values.items()}
        shown = lambda *flags, **more: {
            it["name"]: it["value"].replace(self.home, "~")
            for it in self.json("config", "show", *flags, **more)["settings"]
        }
        for how, arguments, env in (
            ("file", ("--config", file), unset),
            ("flags", flags, unset),
            ("variables", (), variables),
        ):
            node = self.product.node(self.at("club/bert"), "node", *arguments, env=env)
            self.facts[f"settings by {how}"] = only(
                self.record("bitcraps node with every setting", node.ready), "listen", "api", "monitor", "web"
            )
            node.stop()
        self.facts["settings shown"] = only(shown("--config", file, env=unset), *values)
        other_names = {
            **unset,
            "BITCRAPS_PORT": "47790",
            "BITCRAPS_DB_PATH": "club/bert",
            "BITCRAPS_MAX_CONNECTIONS": "9",
            "BITCRAPS_DEBUG": "true",
        }
        self.interface["settings by other names"] = only(shown(env=other_names), "listen", "data_dir", "links", "log")
        self.interface["profiles"] = [
            shown(env={"BITCRAPS_PROFILE": profile})[name]
            for profile, name in (("server", "monitor"), ("testing", "listen"))
        ]
        self.json("config", "check", data="club/pia")

    def without_peers(self):
        """A node without peers is live, but not ready."""
        node = self.product.node(
            self.at("stranded"),
            "node",
            "--genesis",
            "club/anna/genesis",
            "--listen",
            "off",
            "--peers",
            "127.0.0.1:47799",
            "--monitor",
            f"127.0.0.1:{MONITOR_PORT}",
        )
        until(
            lambda: (status := node.get("/v1/status"))["unreachable"] and status["life"]["state"] == "degraded",
            "noticing that nobody is there",
        )
        self.json("status", data=node.data)
        self.record_probes(node, "without peers")
        checks = json.loads(node.request("GET", "/v1/health/ready")[2])["checks"]
        self.expect(any(not check["ok"] and check["next"] for check in checks), "a failed check gives no advice")
        node.stop()

    def record_probes(self, node, when):
        for probe in PROBES:
            route = f"/v1/health/{probe}"
            status, kind, text = node.request("GET", route)
            self.exits[f"GET {route}: {kind}"] = status
            is_ok = self.interface[f"{probe} {when}"] = self.record(f"GET {route}, answered", json.loads(text))["ok"]
            self.expect(status == (200 if is_ok else 503), f"{route} returned {status}: {text}")
            self.record(
                "bitcraps health",
                first_json(self.exit("health", probe, "--json", data=node.data, called=f"health {probe} {when}")),
            )
        for path in ("/health", "/ready", *(f"/health/{probe}" for probe in PROBES), "/metrics"):
            self.exits[f"GET {path} of --monitor {when}"], text = fetch(MONITOR_PORT, path)
            if path != "/metrics":
                self.record("GET /health of --monitor", json.loads(text))
        self.http(node, "GET", "/v1/status")
        with node.open("GET", "/v1/life") as lines:
            self.record("GET /v1/life, line", json.loads(lines.readline()))

    def live(self):
        """The club resumes: offline nodes catch up, old tickets work, bets settle, and the validators change."""
        made = self.made["club"]
        club, validators = Network(self.product, self.at("club"), made["names"]), made["validators"]
        anna = club.start(
            "anna",
            "node",
            "--monitor",
            f"127.0.0.1:{MONITOR_PORT}",
            "--web",
            f"127.0.0.1:{WEB_PORT}",
            "--backup",
            self.at("new-backups"),
        )
        # Nobody is told of peers, and Sam has only those that he has met.
        for name in (*validators[1:], "pia", "sam"):
            if name == "sam":
                Path(club.at("sam/peers")).unlink()
            club.start(name, "node")
        club.run("anna", "transfer", made["addresses"]["sam"], "1")
        self.expect(club.balance("sam") == 9001, "a node that missed the changes has another balance")
        club.catch_up("pia")
        self.budget(club)
        club.throw("pia", 1)
        self.expect(
            "come" not in {bet["bet"] for bet in club["pia"].get("/v1/tables/1")["bets"]}, "an open bet does not move"
        )

        def moved():
            self.product.call("bet", "1", "come", "5", data=club.at("pia"))
            return self.record("bitcraps roll", club.throw("pia", 1))["roll"]["moved"]

        until(moved, "a come bet going to its number")
        self.http(club["pia"], "GET", "/v1/tables/1/seat")
        self.http(anna, "GET", f"/v1/tables/1/seat?player={made['addresses']['pia']}", called="/v1/tables/{}/seat")
        for name, chips, more in (("early", 70, ()), ("late", 80, ("--light",))):
            club.start(name, "join", made["tickets"][name], *more)
            until(
                lambda name=name, chips=chips: self.proved_balance(club.at(name)) == chips,
                f"the {name} ticket giving its {chips} chips",
            )
        self.submit(club["early"], "set_name", name="Early Bird")
        club.stop("early", "late")
        for name, chips in (("lou", 8989), ("sue", 9000)):
            club.start(name, "node", "--light")
            until(
                lambda name=name, chips=chips: self.proved_balance(club.at(name)) == chips,
                f"the light node of {name} having its {chips} chips proved",
            )
        self.json(
            "transfer", made["addresses"]["pia"], "1", data="club/sue", called="bitcraps transfer of a light node"
        )
        self.http(club["lou"], "GET", "/v1/tables/1/seat", called="/v1/tables/{}/seat of a light node")
        club.stop("lou", "sue")
        self.json("name", "sam", data="club/sam", called="bitcraps name")
        for call in (("table", "odds", "1"), ("network", "changes"), ("cancel",)):
            self.json(*call, data="club/anna")
        self.json("invite", "--link", data="club/anna", called="bitcraps invite --link")
        self.http(anna, "POST", "/v1/cancellations")
        self.exit("play", "1", "--plain", data="club/pia", stdin="table\nquit\n", called="play --plain")
        self.exit("table", "fund", "1", "5", data="club/pia", called="table fund of another's table without --gift")
        self.exits["GET / of --web"] = fetch(WEB_PORT, "/")[0]
        # One more change. A proposer's newer proposal replaces the older one.
        self.http(
            anna,
            "POST",
            "/v1/changes",
            {"propose": {"add": [club.run("sam", "key", "card")], "remove": [], "rules": None}},
        )
        club.catch_up("sam")
        self.http(club["sam"], "POST", "/v1/changes", {"approve": {"proposer": "anna"}})
        leaves = validators[-1]
        for answer in club.change(validators, [leaves], ["sam"]):
            self.record("bitcraps network change or approve", answer)
        until(
            lambda: (self.http(club[leaves], "GET", "/v1/status")["leaving"] or {}).get("may_go"),
            "a former validator being let go",
        )
        club.stop(leaves)
        round = club.throw("pia", 1)["roll"]["round"]
        club.run("pia", "receipt", f"1:{round}", "--out", "new.receipt")
        self.expect(
            self.json("verify", "new.receipt", "--genesis", "club/anna/genesis")["holds"],
            "the receipt of a new roll does not hold",
        )
        self.record_probes(anna, "among friends")
        self.check_doctor("club/anna", "a running node", "node", "blocks", "quorum")
        self.record_metrics(club)
        self.expect(all(node.get("/v1/supply")["conserved"] for node in club.values()), "chips are lost")

    def budget(self, club):
        """The plugins of stored settings run with their rights, and one has what was left of its budget."""
        left, (gambler, reader) = (
            self.made["club"]["left"],
            (Path(club.at(f"pia/plugins/{name}")) for name in ("gambler", "reader")),
        )
        states = lambda: {plugin["name"]: plugin["state"] for plugin in club["pia"].get("/v1/status")["plugins"]}
        until(lambda: states() == {"gambler": "running", "reader": "running", "resting": "off"}, "plugins running")
        self.json("status", data="club/pia")
        done = self.submit(Api(str(gambler)), "sit", table=2)
        until(lambda: done["id"] in (gambler / "events.jsonl").read_text(), "a plugin being told of events")
        self.expect((gambler / "word").read_text() == "boxcars\n", "a plugin does not get its variables")
        self.exit("bet", "2", "pass", "1", data=reader, called="bet of a plugin that may only read")
        self.exit("transfer", self.made["club"]["addresses"]["anna"], "1", data=gambler, called="transfer of a plugin")
        outcomes = [club.outcome("pia/plugins/gambler", "bet", "2", "pass", amount) for amount in (left + 1, left)]
        self.expect(
            outcomes == ["refused", "final"],
            f"{left} chips were left of a plugin's budget; a bet of one more and one of these are {outcomes}",
        )

    def record_metrics(self, club):
        """Records the names, types and labels of metrics, once each has a sample."""
        self.product.call("transfer", self.made["club"]["addresses"]["pia"], 10**12, data=club.at("anna"))
        until(lambda: "\nbitcraps_backup_timestamp" in fetch(MONITOR_PORT, "/metrics")[1], "the metric of backups")
        club.run("anna", "backup", "verify", "--target", "new-backups")
        for name in ("backup_verified_timestamp_seconds", "clock_offset_seconds", "round_trip_seconds", "supply_chips"):
            text = until(
                lambda name=name: f"\nbitcraps_{name}" in (text := fetch(MONITOR_PORT, "/metrics")[1]) and text,
                f"the metric {name}",
            )
        self.interface["metrics"] = dict(re.findall(r"^# TYPE (\S+) (\S+)$", text, re.MULTILINE))
        self.interface["labels"] = {
            name: dict.fromkeys(re.findall(r'(\w+)="', labels), True)
            for name, labels in re.findall(r"^(\w+)(\{.*\})? ", text, re.MULTILINE)
        }

    def private_network(self):
        """The private network that left the first rules: its ticket, and a member who missed an epoch and a key."""
        made = self.made["cellar"]
        cellar = Network(self.product, self.at("private"), made["names"], 47721)
        for name in made["names"]:
            cellar.start(name, "node", *cellar.bootstrap_flags(name))
        cellar.start("finn", "join", made["ticket"])
        self.expect((cellar.balance("finn"), cellar.balance("cleo")) == (30, 100), "the members have other chips")
        self.product.call("sit", "1", data=cellar.at("bert"))
        cellar.throw("bert", 1)

    def upgrade(self):
        """A network of 0.1.0 can upgrade its rules, and `--found` creates a network."""
        Release(RELEASED / "0.1.0").unpack(self.at("old"), ("friends/alice/", "friends/bob/"))
        friends = Network(self.product, self.at("old/friends"), ("alice", "bob"), 47711)
        alice, bob = (friends.start(name, "node", *friends.bootstrap_flags(name)) for name in friends.names)

        def upgraded():
            """An attempt that takes too long is made again when the owners ask again."""
            self.json("network", "upgrade", data=alice.data)
            self.http(bob, "POST", "/v1/changes", {"upgrade": {}})
            for _ in range(6):
                friends.run("alice", "transfer", bob.ready["address"], "1")
            return alice.get("/v1/changes")["rules"] > 1

        until(upgraded, "leaving the first rules")
        friends.reach_epoch(1)
        friends.run("alice", "name", "alice")
        node = self.product.node(
            self.at("founder"),
            "node",
            "--listen",
            "127.0.0.1:47713",
            "--monitor",
            f"127.0.0.1:{MONITOR_PORT}",
            "--found",
            f"127.0.0.1:{MONITOR_PORT}",
        )
        self.expect(node.get("/v1/status")["validator"] == 0, "the founder is not a validator")
