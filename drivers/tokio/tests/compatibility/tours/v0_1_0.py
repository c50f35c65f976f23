"""Checks the data of 0.1.0, and the commands and routes that it introduced."""

import json
import re
import shutil
from functools import partial
from http.client import HTTPConnection
from pathlib import Path

from facts import STATUS_KEYS
from namespace import make_local_network
from product import CheckError, Events, until
from releases import RELEASED
from tours.base import BaseTour
from upgrade import Stored

GENESIS = ("--genesis", "dev/genesis")


class Tour(BaseTour):
    NETWORK = Stored("friends", ("bob", "alice"), "carols.receipt")
    PARTS = (
        "files",
        "offline",
        "directories",
        "stored_state",
        "exit_codes",
        "live",
        "private_network",
        "light",
        "discovery",
        "settings",
        "dev_networks",
    )

    def files(self):
        """Receipts, hands and rules."""
        run = self.product.run
        receipts = sorted(Path(self.at("receipts")).glob("*.receipt"))
        shown = {}
        for path in receipts:
            verdict = self.json("verify", path, *GENESIS)
            shown[path.name] = [
                verdict["holds"],
                verdict["shows"]["dice"],
                verdict["shows"]["bets"],
                verdict["shows"]["paid"],
            ]
        self.facts["receipts"] = shown
        for name in ("carols.receipt", "carols.json"):
            self.facts[name] = [
                self.json("verify", name, *trust)["shows"]
                for trust in (("--genesis", "friends/alice/genesis"), ("--header", "header"))
            ]
        self.facts["hands"] = [
            self.record("bitcraps hand play", json.loads(line))
            for line in run("hand", "play", "hands.jsonl").splitlines()
        ]
        self.facts["odds"] = {
            bet: self.json("odds", bet, "--rules", "rules.json")
            for bet in ("pass", "place:6", "buy:4", "fire", "repeater:6", "ride_the_line", "yes:5", "field")
        }
        self.facts["all odds"] = {
            view["bet"]: view["per_bet_made"] for view in self.json("odds", called="bitcraps odds, all")
        }

    def offline(self):
        """A receipt holds under its genesis and under its header, and has the dice of the exported hand."""
        files = RELEASED / "0.1.0/offline"
        third = json.loads(self.product.run("hand", "play", files / "hands.jsonl").splitlines()[2])
        for trust in "genesis", "header":
            shown = self.product.json("verify", files / "roll.receipt", f"--{trust}", files / trust, "--roll", "1:3")
            self.expect(shown["shows"]["dice"] == third["dice"], f"by its {trust}, the receipt shows {shown}")

    def directories(self):
        """Identities, journals, audit logs and backups of stopped nodes."""
        found = self.facts["directories"] = {}
        for identity in sorted(Path(self.home).glob("**/identity")):
            name = str(identity.parent.relative_to(self.home))
            here = found[name] = {}
            env = {"BITCRAPS_PASSPHRASE": self.made["sealed"]["passphrase"]} if name == "sealed" else {}
            here["card"] = self.json("key", "card", data=name, env=env)
            here["phrase"] = self.json("key", "export", data=name, env=env)["phrase"]
            if (identity.parent / "journal").exists():
                store = self.json("store", "check", data=name)
                here["journal"] = {
                    key: store[key] for key in ("sound", "blocks", "newest_block", "votes", "after_loss", "damage")
                }
            if (identity.parent / "genesis").exists() and (identity.parent / "audit").exists():
                here["audit"] = self.json("audit", "report", data=name)
                self.json("audit", "verify", data=name)
                lines = self.product.run("audit", "export", data=self.at(name)).splitlines()
                here["events"] = [self.record("bitcraps audit export", json.loads(line)) for line in lines][:3]
        self.expect(found["sealed"]["card"]["card"] == self.made["sealed"]["card"], "the sealed identity has changed")
        self.expect(
            found["sealed"]["phrase"] == self.made["sealed"]["phrase"], "the sealed identity has another phrase"
        )
        at_least = self.made["killed"]["final_at_least"]
        newest = found["killed/node-0"]["journal"]["newest_block"]
        self.expect(
            newest >= at_least, f"height {at_least} was final before the kill, and the journal ends at {newest}"
        )
        # A machine that was lost: the identity from its phrase, the journal from a backup.
        place, lost = ("--target", "backups"), "lost"
        self.json("key", "import", data=lost, stdin=self.made["friends"]["phrase"])
        backups = self.json("backup", "list", *place, data=lost)
        keys = ("name", "full", "after", "height", "bytes", "network", "peer")
        self.facts["backups"] = [{key: backup[key] for key in keys} for backup in backups]
        self.facts["full backup"] = self.json(
            "backup", "verify", *place, self.made["friends"]["full_backup"], data=lost
        )
        self.json("backup", "restore", "--dry-run", *place, data=lost)
        self.facts["restored"] = self.json("backup", "restore", *place, data=lost)
        self.json("backup", "prune", *place, "--keep-days", "100000", "--dry-run", data=lost)
        self.facts["restored journal"] = self.json("store", "check", data=lost)["after_loss"]

    def stored_state(self):
        """The stored state of each network. Only `long` has a quorum."""
        for name, made in (
            ("dev/node-0", "dev"),
            ("dev/node-3", "dev"),
            ("killed/node-0", ""),
            ("friends/alice", "friends"),
            ("friends/carol", ""),
            ("private/anna", "private"),
            ("private/cleo", ""),
            ("long", "long"),
            ("restored", ""),
            ("overridden", ""),
            ("lost", ""),
        ):
            read = partial(self.read_state, tables=3 if name.startswith("friends") else 1)
            if name == "long":
                status, here = self.read_sole_validator(name, self.made[made]["height"], read)
            else:
                node = self.product.alone(self.at(name))
                status, here = node.get("/v1/status"), read(node)
                node.stop()
            self.facts[f"state of {name}"] = here | {"votes": status["abstains"] is None}
            for key in ("height", "state_root"):
                if made:
                    self.expect(
                        here["status"][key] == self.made[made][key],
                        f"{name}: the {key} was {self.made[made][key]} and is {here['status'][key]}",
                    )
            self.expect(here["supply"]["conserved"], f"{name}: chips are lost")

    def read_sole_validator(self, name, height, read):
        """Returns the validator's status, and what `read` finds at a node whose latest block is the stored `height`.

        A sole validator makes an idle block ten seconds after its process starts, which a busy machine may need to get
        this far. The state is then read from a restored copy, which does not vote and so stays at that block.
        """
        copy = self.copy(name, f"frozen/{name}")
        node = self.product.node(self.at(name), "node", "--listen", "off")
        found = read(node)
        status = node.get("/v1/status")
        if status["height"] > height:
            target = "--target", f"{copy}-backup"
            self.product.run("backup", "create", "--full", *target, data=copy)
            self.product.run("backup", "restore", "--replace", *target, data=copy)
            frozen = self.product.alone(copy)
            stored, continued = (one.get(f"/v1/blocks?from={height}")["blocks"][0] for one in (frozen, node))
            self.expect(stored["header"] == continued["header"], f"{name} continues from another block {height}")
            found = read(frozen)
            frozen.stop()
        node.stop()
        return status, found

    def read_state(self, node, tables):
        """The state at a node's latest block, with the hands of the first `tables`."""
        status = node.get("/v1/status")
        here = {
            "status": {key: status[key] for key in STATUS_KEYS},
            "dice": status["dice"]["version"],
            "private": status["private"],
        }
        here["supply"] = node.get("/v1/supply")
        here["tables"] = [node.get(f"/v1/tables/{table['id']}") for table in node.get("/v1/tables")]
        known = (
            {seat["player"] for table in here["tables"] for seat in table["seats"]}
            | {table["owner"] for table in here["tables"]}
            | {status["peer"]}
        )
        here["accounts"] = {player: node.get(f"/v1/accounts/{player}") for player in sorted(known)}
        here["header"] = node.get("/v1/header")
        here["hands"] = {}
        for number in range(1, tables + 1):
            code, _, text = node.request("GET", f"/v1/tables/{number}/hands")
            here["hands"][str(number)] = [json.loads(line) for line in text.splitlines()] if code == 200 else code
        return here

    def exit_codes(self):
        """Exit codes of every command without a running node, and of invalid calls."""
        exit, bob = self.exit, "friends/bob"
        address = self.made["friends"]["carol"]
        change, round = ("--no-wait",), ("--round", "3", "--no-wait")
        for call in (
            ("status",),
            ("balance",),
            ("balance", address),
            ("transfer", address, "5", *change),
            ("invite", "--chips", "5", "--table", "1", "--relay", "--qr"),
            ("receipt", "1:3", "--anybody", "--out", "x"),
            ("receipt", "1:3", "--player", address),
            ("table", "open", "den", "5000", "--betting-time", "5", *change),
            ("table", "list"),
            ("table", "fund", "1", "5", *change),
            ("table", "draw", "1", "5", *change),
            ("table", "show", "1"),
            ("table", "watch", "1"),
            ("table", "stats", "1"),
            ("table", "close", "1", *change),
            ("hand", "export", "1"),
            ("chat", "1", "nice", "roll"),
            ("chat", address, "hi", "--no-wait"),
            ("chat", "1", "--follow"),
            ("sit", "1", *change),
            ("stand", "1", *change),
            ("bet", "1", "pass", "10", *round),
            ("down", "1", "place:6", "6", *round),
            ("down", "1", "place:6"),
            ("on", "1", "place:6", *round),
            ("off", "1", "place:6", *round),
            ("ready", "1", *round),
            ("pass-dice", "1", *round),
            ("roll", "1", *round),
            ("store", "snapshot"),
            ("network", "header"),
            ("network", "rotate", "--without", address, "--with", address),
            ("network", "endorse", "1f" * 32),
            ("status", "--json"),
        ):
            exit(*call, data=bob)
        for call in (
            ("--help",),
            ("--version",),
            ("help", "bet"),
            ("odds", "place:6"),
            ("odds", "place:7"),
            ("frobnicate",),
            ("bet", "1", "pass", "0"),
            ("bet", "1", "pass"),
            ("status", "--frobnicate"),
            ("verify", "nowhere.receipt", *GENESIS),
            ("verify", "carols.receipt", *GENESIS),
            ("verify", "carols.receipt", "--genesis", "friends/alice/genesis", "--roll", "1:3", "--player", address),
            ("verify", "carols.receipt", "--genesis", "friends/alice/genesis", "--roll", "1:4", "--json"),
            ("network", "new"),
            ("network", "new", "--validator", "card1nonsense"),
            ("dev", "--rolls", "0"),
            ("dev", "--chaos", "kill"),
        ):
            exit(*call)
        exit("join", "ticket1nonsense", data="nobody")
        exit(
            "join",
            self.made["friends"]["tickets"]["plain"],
            "--listen",
            "off",
            data="nobody",
            called="join TICKET whose network is down",
        )
        exit("node", data="nobody", called="node without a network")
        exit("backup", "list", data=bob)
        exit("backup", "create", "--target", "elsewhere", "--full", "--dry-run", data=bob)
        exit("store", "repair", "--dry-run", data=bob)
        exit("key", "unseal", data=bob)
        exit(
            "hand",
            "play",
            "-",
            stdin='{"bankroll":9}\n{"dice":[7,7]}\n',
            called="hand play - with a line that makes no sense",
        )
        exit(
            "hand",
            "play",
            "-",
            "--keep-going",
            stdin='{"bankroll":9}\n{"dice":[7,7]}\n',
            called="hand play - --keep-going with a line that makes no sense",
        )
        exit(
            "key",
            "export",
            data="sealed",
            env={"BITCRAPS_PASSPHRASE": "a wrong passphrase"},
            called="key export with a wrong passphrase",
        )
        exit("key", "export", data="sealed", called="key export without the passphrase")
        exit("status", data=bob, env={"BITCRAPS_LISTEN": "nonsense"}, called="status with BITCRAPS_LISTEN=nonsense")
        exit(
            "status",
            data=bob,
            env={"BITCRAPS_MOBILE_MODE": "true", "BITCRAPS_LINKS": "3", "BITCRAPS_PEERS": "127.0.0.1:1,127.0.0.1:2"},
            called="status with good variables",
        )
        shutil.copytree(self.at("killed/node-1"), self.at("damaged"))
        journal = next(Path(self.at("damaged/journal")).glob("*.journal"))
        whole = bytearray(journal.read_bytes())
        whole[len(whole) // 2] ^= 1
        journal.write_bytes(whole)
        exit("store", "check", data="damaged", called="store check of a damaged journal")
        exit("node", "--listen", "off", data="damaged", called="node with a damaged journal")
        exit("store", "repair", data="damaged", called="store repair of a damaged journal")
        exit("store", "check", data="damaged", called="store check of a repaired journal")

    def live(self):
        """The friends' network resumes: open bets settle, old tickets work, and every route responds."""
        made, run = self.made["friends"], self.product.run
        alice, bob, carol = (self.at("friends", name) for name in ("alice", "bob", "carol"))
        token = Path(alice, "api.token").read_text()
        node = self.product.node(alice, "node", "--listen", "127.0.0.1:47711", "--api", "127.0.0.1:47780")
        self.record("bitcraps node", node.ready)
        # Before there is a quorum, and the house may throw.
        up = {bet["bet"] for bet in node.get("/v1/tables/1?stale")["bets"]}
        other = self.product.node(bob, "node", "--listen", "127.0.0.1:47712", "--peer", "127.0.0.1:47711")
        guest = self.product.node(carol, "node", "--listen", "127.0.0.1:47713")
        events = Events(node, guest)
        self.expect(Path(alice, "api.token").read_text() == token, "the API has another token")
        until(lambda: len(node.get("/v1/status")["peers"]) >= 2, "the friends finding one another")
        self.expect(len(up) > 5, f"only {up} are up at table 1")
        # Old tickets keep their chips.
        eve = self.product.node(self.at("eve"), "join", made["tickets"]["rich"], "--listen", "127.0.0.1:47714")
        self.expect(self.json("balance", data="eve")["balance"] == 500, "an old ticket of 500 chips does not hold them")
        late = self.product.node(self.at("late"), "join", made["tickets"]["rich"], "--listen", "off")
        self.expect(self.json("balance", data="late")["balance"] == 0, "a ticket was taken twice")
        late.stop()
        for name, chips in (("plain", 0), ("bob", 40)):
            one = self.product.node(self.at(name), "join", made["tickets"][name], "--listen", "off")
            self.expect(
                self.json("balance", data=name)["balance"] == chips, f"an old ticket does not hold its {chips} chips"
            )
            one.stop()
        # Commands.
        mine, fresh = node.ready["address"], eve.ready["address"]
        for call in (
            ("status",),
            ("balance",),
            ("balance", fresh),
            ("table", "list"),
            ("table", "show", "1"),
            ("network", "header"),
            ("invite", "--chips", "3", "--table", "1"),
            ("invite",),
            ("store", "snapshot"),
            ("transfer", fresh, "7"),
            ("table", "fund", "1", "50"),
            ("table", "draw", "1", "20"),
            ("table", "open", "parlour", "5000", "--betting-time", "0"),
            ("backup", "create", "--target", "new-backups"),
        ):
            self.json(*call, data="friends/alice")
        self.json("table", "close", "4", data="friends/alice")
        # Alice's node has no receipts from before its snapshot.
        self.json("receipt", "1:3", "--anybody", data="friends/bob")
        self.json("chat", fresh, "hello", data="friends/alice", called="bitcraps chat with a peer")
        self.json("sit", "1", data="eve")
        self.between_rolls(
            eve,
            ("bet", "1", "place:6", "12"),
            ("on", "1", "place:6"),
            ("off", "1", "place:6"),
            ("ready", "1"),
            ("down", "1", "place:6", "6"),
            ("down", "1", "place:6"),
        )
        for call in (
            ("bet", "1", "field", "100000000"),
            ("bet", "1", "field", "1", "--round", "9999"),
            ("table", "draw", "1", "1"),
            ("table", "show", "99"),
            ("sit", "1", "--json"),
        ):
            self.exit(*call, data="eve", called=f"{' '.join(call)}, refused")
        self.json("stand", "1", data="eve")
        run("chat", "1", "nice", "roll", data=alice)
        until(lambda: node.get("/v1/tables/1/chat")["lines"], "hearing oneself")
        self.json("chat", "1", data="friends/alice", called="bitcraps chat, a line")
        # The bets that were left open are decided like any others, the one that was off once it is on again.
        self.between_rolls(guest, ("on", "1", "place:8"))
        for _ in range(200):
            table = guest.get("/v1/tables/1")
            if not up & {bet["bet"] for bet in table["bets"]} - {"repeater:6"}:
                break
            if table["point"] is None:
                self.product.call("bet", "1", "pass", "5", data=carol)
            self.record("bitcraps roll", self.product.roll(carol))
        else:
            raise CheckError(f"of the bets {up} some are up after 200 rolls: {table['bets']}")
        self.json("table", "stats", "1", data="friends/alice")
        # The API.
        http = self.http
        for path in (
            "/v1/status",
            "/v1/supply",
            f"/v1/accounts/{mine}",
            f"/v1/accounts/{node.get('/v1/status')['peer']}",
            "/v1/tables",
            "/v1/tables/1",
            "/v1/tables/1/odds",
            "/v1/tables/1/hands",
            "/v1/tables/3/hands",
            "/v1/header",
            "/v1/blocks?from=1",
            "/v1/tables/1/chat",
            f"/v1/peers/{fresh}/chat",
        ):
            http(node, "GET", path)
        for query in ("", f"?player={made['carol']}"):
            http(other, "GET", f"/v1/tables/1/rolls/3/receipt{query}")
        metrics = http(node, "GET", "/v1/metrics")
        self.interface["metrics"] = {
            found[1]: found[2] for found in re.finditer(r"^# TYPE (\S+) (\S+)$", metrics, re.MULTILINE)
        }
        done = self.submit(eve, "transfer", to=mine, amount=1)
        for query in ("", "?wait=true", "?wait=false"):
            http(eve, "GET", f"/v1/transactions/{done['id']}{query}")
        opened = self.submit(
            eve, "open_table", name="attic", bank=300, rules={"window_ms": 0, "vig": {"when": "upfront"}}
        )["table"]
        self.submit(eve, "fund", table=opened, amount=20)
        self.submit(eve, "draw", table=opened, amount=10)
        self.submit(guest, "sit", table=opened)
        at = {"table": opened, "round": 1}
        self.submit(guest, "bet", **at, bet="pass", amount=1)
        self.submit(guest, "bet", **at, bet="place:8", amount=12)
        self.submit(guest, "set_working", **at, bet="place:8", on=True)
        self.submit(guest, "take_down", **at, bet="place:8", amount=6)
        self.submit(guest, "take_down", **at, bet="place:8")
        self.submit(guest, "ready", **at)
        self.submit(other, "sit", table=opened)
        self.submit(guest, "pass_dice", **at)
        self.submit(other, "bet", **at, bet="dont_pass", amount=1)
        self.submit(other, "ready", **at)
        self.submit(guest, "ready", **at)
        self.submit(other, "roll", **at)
        until(lambda: not other.get(f"/v1/tables/{opened}")["rolling"], "a roll being settled")
        self.submit(other, "stand", table=opened)
        late = self.submit(eve, "open_table", name="loft", bank=5)["table"]
        self.submit(eve, "close_table", table=late)
        http(
            eve,
            "POST",
            "/v1/transactions",
            {"operation": {"type": "transfer", "to": mine, "amount": 1}},
            called="/v1/transactions without waiting",
            expected=202,
        )
        for body in ({"table": 1, "text": "hi"}, {"peer": fresh, "text": "hi"}):
            http(node, "POST", "/v1/chat", body)
        for body in ({}, {"chips": 3, "table": 1, "relay": False}, {"relay": True}):
            http(node, "POST", "/v1/invitations", body)
        http(node, "POST", "/v1/snapshots", expected=202)
        for method, path, body, expected in (
            ("GET", "/v1/nowhere", None, 404),
            ("GET", "/v1/tables/99", None, 404),
            ("GET", "/v1/tables/x", None, 400),
            ("POST", "/v1/status", None, 405),
            ("GET", "/v1/blocks", None, 400),
            ("POST", "/v1/transactions", "{}", 415),
            ("POST", "/v1/invitations", {"chip": 1}, 400),
            ("POST", "/v1/invitations", {"chips": 10**15}, 409),
            ("POST", "/v1/rotations", {"endorse": "1f" * 32}, None),
        ):
            expected = expected or node.request(method, path, body)[0]
            http(node, method, path, body, called=f"{path} refused", expected=expected)
        self.tcp(token)
        self.record_events(
            events, "finalized", "settled", "rolled", "done", "entered", "peer_up", "peer_down", "said", "delivered"
        )
        states = [one.get("/v1/supply") for one in (node, other, guest, eve)]
        self.expect(all(state["conserved"] for state in states), "chips are lost")
        for one in (eve, guest, other, node):
            one.stop()

    def between_rolls(self, node, *calls):
        """Commands at table 1. They are repeated if the house throws meanwhile, as it does on a busy machine."""

        def are_done():
            before = node.get("/v1/tables/1")["round"]
            try:
                return [self.json(*call, data=node.data) for call in calls]
            except CheckError:
                if (table := node.get("/v1/tables/1"))["round"] == before and not table["rolling"]:
                    raise

        until(are_done, "a pause between the house's rolls")

    def tcp(self, token):
        """The API over loopback TCP requires the token."""
        for headers, expected in (
            ({"Authorization": f"Bearer {token}"}, 200),
            ({}, 401),
            ({"Authorization": f"Bearer {token}", "Host": "example.org"}, 403),
        ):
            connection = HTTPConnection("127.0.0.1", 47780, timeout=20)
            connection.request("GET", "/v1/status", headers=headers)
            status = connection.getresponse().status
            connection.close()
            self.exits[f"GET /v1/status over TCP with {sorted(headers)}"] = status
            self.expect(status == expected, f"over TCP, with {sorted(headers)}, /v1/status returned {status}")

    def private_network(self):
        """The private network under its changed key: old members, an old ticket, a relay, and one more key."""
        made = self.made["private"]["tickets"]
        names = "anna", "bert", "cora", "dirk", "cleo", "drew"
        nodes = [
            self.product.node(
                self.at("private", name), "node", "--listen", f"127.0.0.1:{port}", "--peers", "127.0.0.1:47721"
            )
            for port, name in enumerate(names, 47721)
        ]
        anna, bert, _, _, cleo, drew = nodes
        kiosk = self.product.node(self.at("private/kiosk"), "relay", made["relay"], "--listen", "127.0.0.1:47727")
        fred = self.product.node(self.at("fred"), "join", made["member"], "--listen", "127.0.0.1:47728")
        self.expect(
            self.json("balance", data="fred")["balance"] == 60, "a private network's old ticket does not hold its chips"
        )
        left_out = drew.get("/v1/status")["private"]
        self.facts["who was left out"] = {key: left_out[key] for key in ("version", "left_out")}
        events = Events(anna, cleo, fred)
        new = self.json("network", "rotate", "--without", fred.ready["address"], data="private/anna")["id"]
        until(lambda: bert.get("/v1/status")["private"]["pending"], "hearing of a new key")
        for node, name in ((bert, "a member"), (drew, "one left out"), (kiosk, "a relay")):
            self.http(node, "GET", "/v1/status", called=f"/v1/status of {name}")
        self.json("network", "endorse", new, data="private/bert")
        until(lambda: cleo.get("/v1/status")["private"]["version"] == 2, "a second new key")
        until(lambda: fred.get("/v1/status")["private"]["left_out"], "being left out")
        new = self.http(bert, "POST", "/v1/rotations", {"make": {"without": [], "with": [fred.ready["address"]]}})["id"]
        until(lambda: anna.get("/v1/status")["private"]["pending"], "hearing of a third key")
        self.http(anna, "POST", "/v1/rotations", {"endorse": new})
        until(lambda: cleo.get("/v1/status")["private"]["version"] == 3, "a third new key")
        self.record_events(events, "key_changed", "key_proposed", "left_out")
        for node in (fred, kiosk, *reversed(nodes)):
            node.stop()

    def discovery(self):
        """Discovery on a local network."""
        if not make_local_network():
            self.left_out.append("bitcraps nearby")
            return
        node = self.product.node(
            self.at("friends/bob"), "node", "--listen", "0.0.0.0:47712", env={"BITCRAPS_LAN": "on"}
        )
        until(lambda: self.product.json("nearby", "--seconds", "1")["networks"], "being found on a local network")
        self.json("nearby", "--seconds", "2")
        node.stop()

    def light(self):
        """A light node with a stored header."""
        alice = self.product.node(self.at("friends/alice"), "node", "--listen", "127.0.0.1:47711")
        bob = self.product.node(
            self.at("friends/bob"), "node", "--listen", "127.0.0.1:47712", "--peers", "127.0.0.1:47711"
        )
        dave = self.product.node(
            self.at("friends/dave"), "node", "--light", "--peers", "127.0.0.1:47711", "--listen", "off"
        )
        until(
            lambda: self.product.call("balance", data=dave.data).returncode == 0,
            "a neighbour that is as far as the light node",
        )
        self.json("balance", self.made["friends"]["carol"], data="friends/dave", called="bitcraps balance, proved")
        for path in ("/v1/status", f"/v1/accounts/{self.made['friends']['carol']}", "/v1/tables/1", "/v1/header"):
            self.http(dave, "GET", path, called=f"{path.replace(self.made['friends']['carol'], '{}')} of a light node")
        self.exit("table", "list", data="friends/dave", called="table list of a light node")
        for node in (dave, bob, alice):
            node.stop()

    def settings(self):
        """Every setting: in a configuration file, as flags, and as variables."""
        file, unset = self.at("every-setting.toml"), {"BITCRAPS_LAN": "", "BITCRAPS_LOG": ""}
        values = {
            name: ",".join(re.findall(r'"([^"]*)"', value))
            for name, value in re.findall(r"^(\w+) = (.*)$", Path(file).read_text(), re.MULTILINE)
        }
        flags = [word for name, value in values.items() if name != "light" for word in (f"--{name}", value)]
        variables = {f"BITCRAPS_{name.upper()}": value for name, value in values.items()}
        data = self.at("friends/carol")
        for how, arguments, env in (
            ("file", ("--config", file), unset),
            ("flags", flags, unset),
            ("variables", (), variables),
        ):
            node = self.product.node(data, "node", *arguments, env=env)
            status = node.get("/v1/status")
            self.facts[f"settings by {how}"] = {
                "allow": status["allow"],
                "deny": status["deny"],
                "listen": node.ready["listen"],
                "api": node.ready["api"],
            }
            node.stop()
        self.exit("status", "--config", "rules.json", data=data, called="status with a configuration file that is none")

    def dev_networks(self):
        """The networks of `dev` resume after a stop and after a kill."""
        for name in ("dev", "killed"):
            report = self.json(
                "dev", "--state", name, "--rolls", "5", "--receipts", f"{name}-receipts", called="bitcraps dev"
            )
            self.expect(
                report["roots_equal"] and report["chips_conserved"] and not report["problems"] and report["rolls"] == 5,
                f"{name} does not go on: {report}",
            )
            newest = self.facts["directories"][f"{name}/node-0"]["journal"]["newest_block"]
            self.expect(
                report["height"] > newest, f"{name} went on from height {newest} and ended at {report['height']}"
            )
