"""Builds the two games, and keeps them for later runs.

Both have the same story, at two lengths. The host Anna plays a long first night at table 1, at first with Ben
and Cleo, who have light nodes. Dana joins with a full node, and leaves. Ben and Cleo play a tournament at table
2. The third night, at table 3, is still open. Last comes a side table with five rolls.
"""

import json
import shutil
import time
from collections.abc import Sequence
from dataclasses import asdict, dataclass
from pathlib import Path

from nodes import RULES, Node
from processes import until

SNAPSHOT_INTERVAL = 1024
LATE_ROLLS = 5
# A host whose last block is older than this many seconds starts as it does after a week: it first waits for peers.
MIN_AGE = 60


@dataclass(frozen=True)
class Size:
    name: str
    # The heights up to which the first and the third night are played.
    first_night: int
    third_night: int
    # The come-outs in each of the tournament's three rounds.
    come_outs: int


SMALL = Size("small", first_night=0, third_night=0, come_outs=1)
# The game ends long after a snapshot, which is the worst case for a start. Dana stays under 2,048 blocks behind,
# beyond which a node fetches a snapshot instead of blocks.
LARGE = Size("large", first_night=14_294, third_night=16_194, come_outs=12)


@dataclass(frozen=True)
class Facts:
    """What rows need to know about a game. Commands name these in braces."""

    height: int
    # The heights at which Dana stopped, which is just before the tournament, and at which that ended.
    dana_height: int
    tournament_end: int
    long_table: int
    long_rolls: int
    tournament_table: int
    tournament_rolls: int
    late_table: int
    host_key: str
    ben_key: str
    ben_address: str


@dataclass(frozen=True)
class Game:
    """A stored game. It has the stopped nodes `host`, `ben`, `cleo` and `dana`, and `tournament`, which is the host
    before the last come-out. Nothing ever runs in these directories."""

    name: str
    directory: Path
    facts: Facts

    def copy(self, node: str, target: Path) -> Path:
        return copy_node(self.directory / node, target)

    def await_age(self) -> None:
        """Waits until a new game starts as a reused one does."""
        time.sleep(max(0, (self.directory / "facts.json").stat().st_mtime + MIN_AGE - time.time()))

    def journal(self) -> list[Path]:
        return sorted((self.directory / "host" / "journal").glob("*.journal"))

    def journal_bytes(self) -> int:
        return sum(path.stat().st_size for path in self.journal())


def load_or_build(program: Path, size: Size, games: Path, scratch: Path) -> Game:
    directory = games / size.name
    # It is written last, so an interrupted build starts again.
    facts = directory / "facts.json"
    if not facts.exists():
        home = scratch / f"new-{size.name}"
        home.mkdir()
        built = build(program, size, home)
        for node in ("host", "tournament", "ben", "cleo", "dana"):
            shutil.rmtree(directory / node, ignore_errors=True)
            copy_node(home / node, directory / node)
        facts.write_text(json.dumps(asdict(built), indent=1))
    return Game(size.name, directory, Facts(**json.loads(facts.read_text())))


def build(program: Path, size: Size, home: Path) -> Facts:
    (home / "rules.json").write_text(json.dumps(RULES))
    host = Node.host(program, home / "host", "--rules", "rules.json")
    long_table = host.ready()["table"]
    guests = start_guests(host)
    host_key, ben = host.status("peer"), guests[0].ask("/v1/status")
    for player in (host, *guests):
        player.submit("sit", table=long_table)
    roll(host, long_table, [(guest, "field", 10) for guest in guests])
    for guest in guests:
        guest.submit("stand", table=long_table)
    stop(*guests)
    long_rolls = play_alone(host, long_table, height=size.first_night)

    dana = host.guest(home / "dana").await_height(host.status("height"))
    dana_height = dana.status("height")
    stop(dana)

    tournament_table = next_night(host, str(size.come_outs))
    guests = start_guests(host)
    for guest in guests:
        guest.submit("sit", table=tournament_table)
    host.run("game", "start")
    play_tournament(host, guests, 3 * size.come_outs - 1)
    stop(host, *guests)
    copy_node(home / "host", home / "tournament")
    host = Node.host(program, home / "host")
    guests = start_guests(host)
    # The table rests while its players are offline.
    if host.game()["paused"]:
        host.run("game", "resume")
    tournament_rolls = play_tournament(host, guests, 3 * size.come_outs)
    until(lambda: not is_open(host, tournament_table), "the tournament's table to close")
    tournament_end = host.status("height")
    stop(*guests)

    tonight = next_night(host, "off")
    if size.third_night:
        host.submit("sit", table=tonight)
        play_alone(host, tonight, height=size.third_night)
        host.submit("stand", table=tonight)
    late_table = host.open_table("late")
    host.submit("sit", table=late_table)
    play_alone(host, late_table, rolls=LATE_ROLLS if size.third_night else 1)
    height = host.status("height")
    stop(host)
    return Facts(
        height=height,
        dana_height=dana_height,
        tournament_end=tournament_end,
        long_table=long_table,
        long_rolls=long_rolls,
        tournament_table=tournament_table,
        tournament_rolls=tournament_rolls,
        late_table=late_table,
        host_key=host_key,
        ben_key=ben["peer"],
        ben_address=ben["address"],
    )


def start_guests(host: Node) -> list[Node]:
    guests = [host.guest(host.directory.parent / name, "--light") for name in ("ben", "cleo")]
    return [guest.await_height(host.status("height")) for guest in guests]


def stop(*nodes: Node) -> None:
    for node in nodes:
        node.process.interrupt()


def play_alone(host: Node, table: int, height: int = 0, rolls: int = 1) -> int:
    """Plays at least up to this height and this many rolls. Returns the table's number of rolls."""
    while True:
        played = roll(host, table, [(host, "field", 10), (host, "any7", 5)])
        if played >= rolls and host.status("height") >= height:
            return played


def roll(host: Node, table: int, bets: Sequence[tuple[Node, str, int]]) -> int:
    """Places these bets, and lets the host roll. Returns the roll's number."""
    view = host.ask(f"/v1/tables/{table}")
    turn = {"table": table, "round": view["round"]}
    line = [(host, "pass", 10)] if view["point"] is None else []
    for player, bet, amount in [*line, *bets]:
        player.submit("bet", bet=bet, amount=amount, **turn)
    host.submit("roll", **turn)
    return int(view["round"])


def next_night(host: Node, tournament: str) -> int:
    """Ends the night, and begins a tournament of this length or, with `off`, an ordinary night. Returns its table."""
    close_night(host)
    host.run("game", "tournament", tournament)
    host.run("game", "again")
    return int(host.game()["table"])


def close_night(host: Node) -> None:
    table = host.game()["table"]
    if is_open(host, table):
        host.submit("close_table", table=table)
        until(lambda: not is_open(host, table), f"table {table} to close")


def is_open(host: Node, table: int) -> bool:
    return any(view["id"] == table for view in host.ask("/v1/tables"))


def play_tournament(host: Node, guests: Sequence[Node], come_outs: int) -> int:
    """Plays until this many come-outs are decided. Returns the number of the last roll."""
    table, last = host.game()["table"], 0
    players = {guest.status("peer"): guest for guest in guests}
    while is_open(host, table):
        view = host.ask(f"/v1/tables/{table}")
        turn = {"table": table, "round": view["round"]}
        if view["point"] is None:
            terms = host.game()["plan"]["tournament"]
            if terms["played"] >= come_outs:
                break
            for guest, bet in zip(guests, ("pass", "dont_pass"), strict=True):
                guest.submit("bet", bet=bet, amount=terms["stakes"][terms["played"] // terms["come_outs"]], **turn)
        players[view["shooter"]].submit("roll", **turn)
        last = view["round"]
        # The host scores the roll, and pays a stake to a player who has no chips left.
        host.process.settle(0.05)
    return last


def copy_node(source: Path, target: Path) -> Path:
    return Path(shutil.copytree(source, target, ignore=shutil.ignore_patterns("api.sock")))
