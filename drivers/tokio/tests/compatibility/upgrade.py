"""Upgrades a stored network to the newest rules, and plays on."""

import shutil
from pathlib import Path
from typing import Any, NamedTuple

from facts import differences, only
from networks import Season
from product import Api, CheckError, Product, scratch_directory, until

HOSTED_RULES = 3
STAKES = {"pass": 10, "field": 7}


class Stored(NamedTuple):
    """A network in a release's data. The first validator has all its blocks, and chips."""

    folder: str
    validators: tuple[str, ...]
    receipt: str | None = None
    flags: tuple[str, ...] = ()


def require(holds: object, what: str) -> None:
    if not holds:
        raise CheckError(what)


def upgrade(binary: str, home: str, stored: Stored) -> str:
    """Works on a copy of the network in `home`, and returns a summary."""
    with scratch_directory() as scratch:
        product = Product(binary, scratch)
        network = Season(product, scratch, stored.validators)
        for name in stored.validators:
            shutil.copytree(Path(home, stored.folder, name), network.at(name))
        try:
            network.start_validators(*stored.flags)
            summary = upgrade_running(network)
            if stored.receipt:
                product.run("verify", Path(home, stored.receipt), data=network.at(network.names[0]))
            return summary
        finally:
            product.kill_all()


def upgrade_running(network: Season) -> str:
    name = network.names[0]
    node = network[name]
    table = open_table(network, name)
    rules, before = node.get("/v1/changes")["rules"], ledger(node)

    def has_newest_rules() -> bool:
        changes = node.get("/v1/changes")
        # A preparation lapses if a node is too slow.
        if changes["rules"] < changes["known_rules"] and not changes["preparing"]:
            for validator in network.names:
                network.product.call("network", "upgrade", data=network.at(validator))
        return bool(changes["rules"] == changes["known_rules"])

    until(has_newest_rules, "the newest rules")
    network.reach_epoch(node.get("/v1/status")["epoch"])
    after = ledger(node)
    compare(before, after)
    require(len(after["tables"][table]["bets"]) == len(STAKES), "the bets from before the upgrade are gone")
    roll(network, name, table, after["accounts"][node.get("/v1/status")["peer"]]["balance"])
    require(all(each.get("/v1/supply")["conserved"] for each in network.values()), "chips are lost")
    entries = sum(len(account["entries"]) for account in before["accounts"].values())
    bets = sum(len(each["bets"]) for each in before["tables"].values())
    return (
        f"rules {rules} to {node.get('/v1/changes')['rules']} with {len(before['accounts'])} balances, "
        f"{bets} open bets and {entries} history entries, then a roll"
    )


def open_table(network: Season, name: str) -> int:
    """Makes bets that stay open: at the stored tables, the house may roll at any moment."""
    Path(network.folder, "slow.json").write_text('{"shooter_ms": 3600000, "window_ms": 0}')
    node, opening = network[name], ("table", "open", "later", "1000", "--rules", "slow.json", "--idempotency-key", "up")
    until(lambda: network.product.call(*opening, data=node.data).returncode == 0, "a quorum")
    table = next(int(each["id"]) for each in node.get("/v1/tables") if each["name"] == "later")
    network.run(name, "sit", table)
    for bet, stake in STAKES.items():
        network.run(name, "bet", table, bet, stake)
    return table


def ledger(node: Api) -> dict[str, Any]:
    """The tables, and the balance and history of everybody who has dealt with the node or has a seat."""

    def history(player: str) -> Any:
        found = node.get(f"/v1/history?since=0&player={player}")["account"]
        require(not found["more"], f"the history of {player} is cut short")
        return found["entries"]

    def read() -> dict[str, Any]:
        tables = {each["id"]: node.get(f"/v1/tables/{each['id']}") for each in node.get("/v1/tables")}
        own = node.get("/v1/status")["peer"]
        players = {own, *(entry["peer"] for entry in history(own) if "peer" in entry)}
        players |= {seat["player"] for table in tables.values() for seat in table["seats"]}
        for game in node.get("/v1/games") if node.get("/v1/changes")["rules"] >= HOSTED_RULES else ():
            rows = node.get(f"/v1/games/{game['host']['peer']}")["overall"]["players"]
            players |= {row["player"]["peer"] for row in rows}
        return {
            "tables": {id: only(table, "round", "rolling", "point", "bank", "bets") for id, table in tables.items()},
            "accounts": {
                player: {"balance": node.get(f"/v1/accounts/{player}")["balance"], "entries": history(player)}
                for player in players
            },
        }

    def settled() -> Any:
        """The reads are of one state if a second pass agrees."""
        if node.request("GET", "/v1/history?last=1")[0] != 200:
            return None
        found = read()
        return not any(table["rolling"] for table in found["tables"].values()) and found == read() and found

    return dict(until(settled, "a state without a roll under way"))


def compare(before: dict[str, Any], after: dict[str, Any]) -> None:
    """Nothing may differ, except by the house's rolls in between."""
    rolled = {id for id, table in before["tables"].items() if after["tables"].get(id, table)["round"] != table["round"]}
    tables = {id: table for id, table in before["tables"].items() if id not in rolled}
    found = list(differences(tables, after["tables"], "tables"))
    for player, account in before["accounts"].items():
        now, count = after["accounts"][player], len(account["entries"])
        found += differences(account["entries"], now["entries"][:count], f"history of {player}")
        won = sum(entry["change"] for entry in now["entries"][count:] if entry.get("table") in rolled)
        found += differences(account["balance"] + won, now["balance"], f"balance of {player}")
    require(not found, f"the upgrade has changed {'; '.join(found[:5])}")


def roll(network: Season, name: str, table: int, balance: int) -> None:
    """The new rules pay the bets that were made under the old ones, and prove the roll."""
    total = sum(network.product.roll(network.at(name), table)["roll"]["dice"])
    line = 2 if total in (7, 11) else 0
    field = {2: 3, 12: 4}.get(total, 0 if 5 <= total <= 8 else 2)
    due = balance + line * STAKES["pass"] + field * STAKES["field"]
    require((paid := network.balance(name)) == due, f"after a {total}, the balance is {paid} instead of {due}")
    network.run(name, "receipt", f"{table}:1", "--out", "new.receipt")
    network.run(name, "verify", "new.receipt")
