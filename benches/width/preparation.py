"""Steps that prepare a row. They are not measured, and add values that its command can name."""

import json
import random
from collections.abc import Callable

from bench import Trial
from games import close_night
from processes import BenchError, until


def tonight(trial: Trial) -> None:
    """Names the game's open table `{tonight}`."""
    trial.values["tonight"] = trial.bench.host.game()["table"]


def host_address(trial: Trial) -> None:
    """Names the `{host_address}`, because a light node cannot look up a name."""
    trial.values["host_address"] = trial.bench.host.status("address")


def old_roll(trial: Trial) -> None:
    """Names a `{roll}` of the long table whose receipt no other row has put into the cache."""
    trial.values["roll"] = trial.game.facts.long_rolls - 1


def payment(trial: Trial) -> None:
    """Makes a transfer, and names its `{id}`."""
    trial.values["id"] = trial.bench.host.submit("transfer", to=trial.game.facts.ben_address, amount=1)["id"]


def line_bet(trial: Trial) -> None:
    """Lets the host roll at the late table, where a come-out needs a line bet."""
    host, table = trial.bench.host, trial.game.facts.late_table
    view = host.ask(f"/v1/tables/{table}")
    if view["point"] is None:
        host.submit("bet", table=table, round=view["round"], bet="pass", amount=10)


def end_night(trial: Trial) -> None:
    close_night(trial.bench.host)


def newcomer(trial: Trial) -> None:
    """Lets a light node join for this trial, and names its key `{newcomer}`."""
    host = trial.bench.host
    guest = host.guest(trial.directory / f"guest{host.status('height')}", "--light")
    key = trial.values["newcomer"] = guest.await_height(0).status("peer")
    until(lambda: key in json.dumps(host.game()), "the newcomer to be a member, or to wait for admission")


def crowd(trial: Trial) -> None:
    """Gives chips to 100 new members, who have no nodes."""
    for number in range(100):
        trial.perform(f"member-{number}: --json key card")
        trial.bench.host.submit("grant", player=json.loads(trial.printed)["address"], amount=100)
    if len(trial.bench.host.game()["overall"]["players"]) < 100:
        raise BenchError("the standings do not list the new members")


def hands(trial: Trial) -> None:
    """Writes the file `hands`, with 2,000 rolls."""
    dice = random.Random(1)
    bets = [{"op": "bet", "bet": bet, "amount": 10} for bet in ("field", "any7")]
    rolls = [{"do": bets, "dice": [dice.randint(1, 6), dice.randint(1, 6)]} for _ in range(2000)]
    lines = [{"bankroll": 1_000_000, "steps": rolls[:1]}, *rolls[1:]]
    (trial.directory / "hands").write_text("".join(f"{json.dumps(line)}\n" for line in lines))


def sealed_key(trial: Trial) -> None:
    """Seals the stopped node's key, and gives its passphrase to the following commands."""
    trial.perform(PASSPHRASE)
    trial.perform("stopped: key seal --new-passphrase-file passphrase")
    trial.environment["BITCRAPS_PASSPHRASE_FILE"] = "passphrase"


def printed(name: str, key: str | None = None) -> Callable[[Trial], None]:
    """Names what the last command printed, or one key of its JSON."""

    def step(trial: Trial) -> None:
        trial.values[name] = json.loads(trial.printed)[key] if key else trial.printed.strip()

    return step


def file(name: str, content: str) -> Callable[[Trial], None]:
    """Writes a file that only its owner can read."""

    def step(trial: Trial) -> None:
        (trial.directory / name).write_text(content)
        (trial.directory / name).chmod(0o600)

    return step


PASSPHRASE = file("passphrase", "correct horse battery staple\n")
