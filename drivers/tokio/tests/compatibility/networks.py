"""Groups of running nodes, for the makers and the tours."""

import json

from product import WEB_PORT, until

# A data directory remembers the full path of its backups. This one leads into the tour's folder, wherever that is.
DISK = "/proc/self/cwd/disk"


class Network(dict):
    """The running nodes of one network by their owners' names, each with a folder and a port."""

    def __init__(self, product, folder, names, first_port=47731):
        self.product, self.folder, self.names, self.first_port = product, folder, list(names), first_port

    def at(self, name):
        return f"{self.folder}/{name}"

    def port(self, name):
        return self.first_port + self.names.index(name)

    def bootstrap_flags(self, name):
        """The flags with which a node finds the first one."""
        return () if name == self.names[0] else ("--peers", f"127.0.0.1:{self.first_port}")

    def start(self, name, *arguments, env=None):
        listen = f"127.0.0.1:{self.port(name)}" if name in self.names and "--light" not in arguments else "off"
        self[name] = self.product.node(self.at(name), *arguments, "--listen", listen, env=env)
        return self[name]

    def stop(self, *names):
        for name in names:
            self.pop(name).stop()

    def catch_up(self, *names):
        """Waits until these nodes know all that is final at any other."""
        height = max(node.get("/v1/status")["height"] for node in self.values())
        for name in names:
            until(lambda name=name: self[name].get("/v1/status")["height"] >= height, f"{name} catching up")

    def run(self, name, *arguments):
        if name in self and not self[name].get("/v1/status")["light"]:
            self.catch_up(name)
        return self.product.run(*arguments, data=self.at(name))

    def outcome(self, name, *arguments):
        """`final`, or the code of the error, as soon as the node is not busy."""

        def answered():
            answer = json.loads(self.product.call(*arguments, "--json", data=self.at(name)).stdout)
            return (code := answer.get("state") or answer["error"]["code"]) != "busy" and code

        return until(answered, f"an answer to {name}")

    def balance(self, name):
        return json.loads(self.run(name, "balance", "--json"))["balance"]

    def throw(self, name, table):
        """A roll. The house throws for a shooter who takes too long, and then it is the next one."""

        def thrown():
            if self[name].get(f"/v1/tables/{table}")["point"] is None:
                self.product.call("bet", table, "pass", "10", data=self.at(name))
            done = self.product.call("roll", table, "--json", data=self.at(name))
            return done.returncode == 0 and json.loads(done.stdout)

        return until(thrown, f"a roll of {name}")

    def reach_epoch(self, epoch):
        for name, node in self.items():
            if not node.get("/v1/status")["light"]:
                until(
                    lambda node=node: (
                        (status := node.get("/v1/status"))["epoch"] >= epoch and status["dice"]["version"] is not None
                    ),
                    f"epoch {epoch} at {name}",
                )

    def change(self, validators, leave, join):
        """The first validator proposes, and as many approve as are needed. Returns what they were answered."""
        proposer, before = validators[0], self[validators[0]].get("/v1/changes")
        flags = [word for name in leave for word in ("--remove", name)] + [
            word for name in join for word in ("--add", self.run(name, "key", "card"))
        ]
        answers = [self.run(proposer, "network", "change", *flags, "--json")]
        answers += [
            self.run(name, "network", "approve", proposer, "--json")
            for name in (*join, *validators[1 : before["approvals_needed"]])
        ]

        def has_changed():
            now = self[proposer].get("/v1/changes")
            # It lapses if a node is too slow.
            if now["epoch"] == before["epoch"] and not now["preparing"]:
                self.product.call("network", "approve", proposer, data=self.at(validators[1]))
            return now["epoch"] > before["epoch"]

        self.catch_up(proposer)
        until(has_changed, "a change of validators")
        self.reach_epoch(before["epoch"] + 1)
        return list(map(json.loads, answers))


class Night(Network):
    """The nodes of a game night at table 1. The first is the host's."""

    def host(self, *flags):
        """Starts `host`, and returns its announcement."""
        return self.start(self.names[0], "host", *flags, "--web", f"127.0.0.1:{WEB_PORT}").ready

    def join(self, name, link, *flags, admit=False):
        """Starts a player's node, and waits for the buy-in."""
        node = self.start(name, "join", link, *flags)
        if admit:
            until(lambda: self.game()["waiting"], f"{name} asking to join")
            self.run(self.names[0], "game", "admit", "--all")
        joined = node.wait_for_line("game", lambda game: game["state"] != "waiting")
        if "--name" in flags:
            until(
                lambda: any(
                    row["player"]["called"].startswith(flags[flags.index("--name") + 1])
                    and row["player"]["peer"] == node.get("/v1/status")["peer"]
                    for row in self.game()["overall"]["players"]
                ),
                f"{name} having a name",
            )
        return joined

    def game(self):
        host = self[self.names[0]]
        return host.get(f"/v1/games/{host.get('/v1/status')['peer']}")

    def table(self):
        return self[self.names[0]].get("/v1/tables/1")


class Season(Night):
    """The nodes of a game whose nights have different tables."""

    def table(self):
        return self[self.names[0]].get(f"/v1/tables/{self.game()['table']}")

    def start_validators(self, *flags):
        for name in self.names:
            peers = ",".join(f"127.0.0.1:{self.port(other)}" for other in self.names if other != name)
            self.start(name, "node", *flags, *(("--peers", peers) if peers else ()))
