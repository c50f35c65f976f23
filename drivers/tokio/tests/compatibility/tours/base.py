"""What all tours share: running their parts, and recording what they find.

`facts` are values of the stored data, which never change. `interface`, `exits` and the JSON of `responses` describe the
program, and are compared with the last release's.

The names under which a tour records something are keys in the releases' files, so they cannot change.
"""

import csv
import json
import os
import re
import shutil
import subprocess
import time
import traceback
from http.client import HTTPException
from pathlib import Path

from facts import differences, only, without
from product import CheckError, Product, first_json, page_request, until
from upgrade import Stored, upgrade

SCENARIO_KEYS = "seed", "nodes", "players", "light", "byzantine", "private", "timeline"
SWARM = "swarm", "--scenario", "sim/newest.toml", "--seeds", "1..2", "--jobs", "1"


class BaseTour:
    """Opens a release's data in `home`, and plays on with it. `made` is what the release's maker returned."""

    # The methods to run, in order. A part may depend on earlier ones.
    PARTS = ()
    # The network that `newest_rules` upgrades.
    NETWORK: Stored

    def __init__(self, binary, home, made):
        self.product, self.home, self.made = Product(binary, home), home, made
        self.facts, self.interface, self.exits, self.responses = {}, {}, {}, []
        self.openapi = None
        self.failures, self.left_out, self.times, self.upgrades = [], [], [], []
        self.assertions = 0
        self.final_height = 0

    def run(self):
        """Runs every part, even after a failure."""
        for name in "newest_rules", *self.PARTS:
            started, cpu = time.monotonic(), sum(os.times()[:4])
            try:
                getattr(self, name)()
            except (
                CheckError,
                OSError,
                HTTPException,
                LookupError,
                TypeError,
                ValueError,
                subprocess.TimeoutExpired,
            ) as error:
                frame = traceback.extract_tb(error.__traceback__)[1]
                cause = error if isinstance(error, CheckError) else repr(error)
                self.failures.append(f"{name} (tours/{Path(frame.filename).name}:{frame.lineno}): {cause}")
            finally:
                self.product.kill_all()
            self.times.append(f"{name}: {time.monotonic() - started:.0f} s, {sum(os.times()[:4]) - cpu:.0f} s of CPU")

    def record(self, name, value):
        """Records a JSON value for the comparison of keys and types, and returns it."""
        self.responses.append((name, json.dumps(value)))
        return value

    def at(self, *path):
        return os.path.join(self.home, *path)

    def copy(self, name, to):
        return shutil.copytree(self.at(name), self.at(to))

    def json(self, *arguments, called=None, data=None, **more):
        """Runs a command with --json, and records its output under the name `called`."""
        data = self.at(data) if data else None
        answer = self.product.json(*arguments, data=data, **more)
        return self.record(
            called
            or "bitcraps " + " ".join(word for word in map(str, arguments) if re.fullmatch(r"[a-z][a-z-]+", word)),
            answer,
        )

    def exit(self, *arguments, data=None, called=None, **more):
        """Runs a command, and records its exit code."""
        done = self.product.call(*arguments, data=self.at(data) if data else None, **more)
        call = called or " ".join(map(str, arguments))
        self.exits[call.replace(self.home, "…")[:150]] = done.returncode
        if "--json" in arguments and "error" in (answer := first_json(done)):
            self.record("a failure with --json", answer)
        return done

    def http(self, node, method, path, body=None, called=None, expected=200):
        """Sends a request, and records the status and both bodies."""
        called = called or re.sub(r"/(\d+|[0-9a-f]{64}|craps1\w+)(?=/|$|\?)", "/{}", path.split("=")[0])
        started = time.monotonic()
        status, kind, text = node.request(method, path, body)
        # A busy machine may need more than a node waits.
        if (path, status, expected) == ("/v1/transactions", 202, 200) and time.monotonic() - started > 10:
            later = f"{path}/{json.loads(text)['id']}?wait=true"
            status, kind, text = until(
                lambda: (answer := node.request("GET", later))[0] != 202 and answer, f"the end of {body}"
            )
        name = f"{method} {called}"
        if status != expected:
            raise CheckError(f"{name} returned {status} instead of {expected}: {text[:300]}")
        asked = f" {{{', '.join(sorted(body))}}}" if isinstance(body, dict) else ""
        self.exits[f"{name}{asked}: {kind}"] = status
        if body is not None:
            self.record(f"{name}, asked", body)
        if kind == "application/json":
            return self.record(f"{name}, answered" if status < 300 else "a failure over HTTP", json.loads(text))
        if kind == "application/x-ndjson":
            return [self.record(f"{name}, line", json.loads(line)) for line in text.splitlines()]
        return text

    def submit(self, node, operation, **fields):
        """Submits a transaction once the node has the previous one, and waits until it is final."""
        until(lambda: node.get("/v1/status")["height"] >= self.final_height, "a node catching up")
        body = {"operation": {"type": operation, **fields}, "wait": True}
        done = self.http(node, "POST", "/v1/transactions", body, called=f"/v1/transactions {operation}")
        if done["state"] != "final":
            raise CheckError(f"{operation} {fields} does not become final: {done}")
        self.final_height = done["height"]
        return done

    def expect(self, holds, what):
        """Fails the current part unless the condition holds."""
        if not holds:
            raise CheckError(what)
        self.assertions += 1

    def record_events(self, events, *kinds):
        """Waits for events of these types, and records them."""
        self.assertions += 1
        for event in list(events.wait_for(*kinds).received):
            if event["type"] in kinds:
                self.record(f"GET /v1/events, {event['type']}", event)

    def history(self, node, query):
        """Queries the history once its index has caught up."""

        def is_read():
            status, _, text = node.request("GET", "/v1/history?last=1")
            return status != 503 and json.loads(text)["height"] >= node.get("/v1/status")["height"]

        until(is_read, "history being read")
        return self.http(node, "GET", f"/v1/history?{query}", called="/v1/history")

    def proved_balance(self, data):
        return json.loads(self.product.call("balance", "--json", data=data).stdout).get("balance")

    def nights(self, data):
        """The standings of each night, which need no running node."""
        return self.json("standings", "--nights", data=data, called="bitcraps standings --nights")["nights"]

    def spreadsheet(self, *flags, data):
        """The rows of `standings --csv`. Recordings also have what only JSON has now: ranks, and an idle host."""
        text = self.product.run("standings", *flags, "--csv", data=data).lstrip("\ufeff")
        printed, game = list(csv.DictReader(text.splitlines())), self.product.json("standings", *flags, data=data)
        nights = {f"night {night['night']}": night["tonight"] for night in game.get("nights", ())}
        rows = []
        for period, standings in (nights or {period: game[period] for period in ("tonight", "overall")}).items():
            own = [row for row in printed if row["period"] == period]
            for player in standings["players"]:
                key, row = player["player"]["peer"], dict.fromkeys(own[0], "")
                if player.get("is_hidden"):
                    row |= {name: str(player[name]) for name in ("bought_in", "chips", "on_table", "net", "received")}
                    row |= {"period": period, "kind": "player", "player": player["player"]["called"], "key": key}
                else:
                    row = next(row for row in own if row["key"] == key)
                rows.append(row | {"rank": str(player["rank"])})
            rows += [row | {"rank": ""} for row in own if row["kind"] != "player"]
        return rows

    def journal(self, data):
        return only(
            self.json("store", "check", data=data), "sound", "blocks", "newest_block", "votes", "after_loss", "damage"
        )

    def replayed_hands(self):
        lines = self.product.run("hand", "play", "hands.jsonl").splitlines()
        return [without(json.loads(line), "reason") for line in lines]

    def newest_rules(self):
        """A copy of the release's network reaches the newest rules, and plays on."""
        self.upgrades.append(upgrade(self.product.binary, self.home, self.NETWORK))

    def return_spare_key(self, node, maya):
        """A stored spare key is given to the page that shows the code."""
        self.facts["spare keys"] = self.http(node, "GET", "/v1/key-copies")
        request = {"type": "return", "player": maya, "to": "09".ljust(64, "0")}
        asked = page_request(request)
        self.json("game", "return", "maya", asked["code"], data=node.data, called="bitcraps game return")
        self.expect(
            page_request(request | {"since": asked["since"]})["state"] == "approved", "a spare key is not returned"
        )
        self.json("game", "key-copies", data=node.data)
        self.json("game", "host-link", data=node.data)

    def play_on(self, night, stored, player):
        """The stored bets are decided, and the standings carry over and add up."""
        until(lambda: night.table()["round"] > stored["tables"][0]["round"], "the house throwing")
        self.expect("come" not in {bet["bet"] for bet in night.table()["bets"]}, "an open bet does not move")
        game, before = night.game(), stored["games"][0]["overall"]["players"]
        bought = {row["player"]["peer"]: row["bought_in"] for row in game["overall"]["players"]}
        self.expect(
            all(bought.get(row["player"]["peer"]) == row["bought_in"] for row in before),
            "the overall standings have other buy-ins",
        )
        for period in game["tonight"], game["overall"]:
            self.expect(
                sum(row["net"] for row in period["players"]) + period["others_net"] + period["bank_net"] == 0,
                f"standings do not add up: {period}",
            )

        def has_bet():
            self.product.call("sit", "1", data=night.at(player))
            return self.product.call("bet", "1", "field", "1", data=night.at(player)).returncode == 0

        until(has_bet, f"a new bet of {player}")
        self.expect(
            all(node.get("/v1/supply")["conserved"] for name, node in night.items() if name in night.names),
            "chips are lost",
        )

    def keeps_rules(self, sim, report):
        """A stored report, given as a configuration, runs with the rules and the kind of key that it had."""
        again = json.loads(sim.call("run", "--config", report, "--json").stdout)
        was, now = (
            (config.get("rules") or 1, config.get("dice_key") or "dealer")
            for config in (json.loads(report.read_text())["config"], again["config"])
        )
        self.expect(was == now, f"{report.name} had {was}, and runs with {now}")

    def simulations(self):
        """The simulator's scenario files, reports and saved runs."""
        sim = self.product.beside("bitcraps-sim")
        for saved in sorted(Path(self.at("sim")).glob("*.sim")):
            # Earlier releases let a run pass whose faults never acted.
            done = sim.call("replay", saved)
            self.expect(done.returncode in (0, 14), f"{saved.name} exited with {done.returncode}: {done.stderr[-300:]}")
            self.keeps_rules(sim, saved.with_suffix(".json"))
            done = sim.call("run", saved.with_suffix(".toml"), "--json")
            # A seed may draw another run.
            self.expect(
                done.returncode in (0, 14),
                f"the scenario {saved.stem} exited with {done.returncode}: {done.stderr[-300:]}",
            )
            stored, report = json.loads(saved.with_suffix(".json").read_text()), json.loads(done.stdout)
            self.expect(stored.keys() <= report.keys(), f"a report lacks {stored.keys() - report.keys()}")
            was, now = (without(only(it["config"], *SCENARIO_KEYS), "id") for it in (stored, report))
            self.failures += (
                f"the scenario {saved.stem} is read differently: {line}" for line in differences(was, now)
            )
