"""The rows of starts and stops, and of the commands that work on a stopped node's files."""

from actions import command, start, stop_host
from baselines import (
    AUDIT_CHECKS,
    HEALTH,
    NEW_HOST,
    RECENT,
    RESTART,
    SHA256,
    SHA256_TAIL,
    TAIL,
    VERSION,
    new_host,
    plain_node,
    restart_new_game,
)
from bench import Step, Trial
from nodes import Node
from preparation import PASSPHRASE, file, printed, sealed_key
from rows import Baseline, Reason, Row

# A start must at least execute the blocks since the last snapshot.
OPEN = VERSION + TAIL
COPY = VERSION + SHA256 + TAIL
BACKUP = "stopped: backup create --target backups"
EXPORT = "stopped: game export game.export"
SEAL = "stopped: key seal --new-passphrase-file passphrase"
ARGON = Reason(60, "Argon2id is slow on purpose, so that guessing a passphrase is.")
NEW_GAME = Reason(30, "It makes a key with a proof of work, a network and a dice key, and finalizes a dozen blocks.")
NEW_NODE = Reason(10, "A node starts its threads and services, opens its database, and checks the dice key.")
CARD: list[Step] = ["stopped: key card", printed("card")]
SUCCESSOR: list[Step] = [*CARD, "stopped: network successor found --validator {card} --out successor"]


def stopped(name: str, words: str, baseline: Baseline, *before: Step) -> Row:
    return Row(name, command(f"stopped: {name.partition(',')[0]} {words}"), baseline, before=before)


def stored_host(trial: Trial) -> Node:
    return Node.host(trial.program, trial.stopped())


def stored_node(trial: Trial) -> Node:
    return plain_node(trial, trial.stopped())


def stopped_guest(trial: Trial) -> None:
    trial.game.copy("dana", trial.directory / "guest")


def light_guest(trial: Trial) -> Node:
    return trial.bench.host.guest(trial.directory / "eve", "--light")


def full_guest(trial: Trial) -> Node:
    return trial.bench.host.guest(trial.directory / "finn").await_height(trial.game.facts.height)


def relay(trial: Trial) -> Node:
    return Node(
        trial.program, trial.directory / "relay", "relay", str(trial.values["ticket"]), "--listen", "127.0.0.1:0"
    )


STARTS = [
    Row("host, a new game", start(new_host, until_idle=True), VERSION, NEW_GAME, grows=False, once=True),
    Row("host, until idle", start(stored_host, until_idle=True), NEW_HOST + RECENT, once=True),
    Row("node, a new game", restart_new_game, VERSION, NEW_NODE, grows=False),
    Row("node, until ready", start(stored_node, until_idle=False), RESTART + TAIL),
    Row("node, until idle", start(stored_node, until_idle=True), RESTART + RECENT, once=True),
    Row("host, until ready", start(stored_host, until_idle=False), NEW_HOST + TAIL, once=True),
]

JOINS = [
    Row("join, light", start(light_guest, until_idle=True, with_host=True), NEW_HOST, once=True),
    Row("join, full", start(full_guest, until_idle=True, with_host=True), NEW_HOST + TAIL, once=True),
    Row(
        "relay",
        start(relay, until_idle=True, with_host=True),
        NEW_HOST,
        before=["host: --json invite --relay", printed("ticket", "ticket")],
        once=True,
    ),
]

STOP = Row("host, stop", stop_host, HEALTH + TAIL, spoils=True)

FILES = [
    stopped("doctor, stopped", "", OPEN),
    stopped("standings, stopped", "--nights", OPEN),
    stopped("standings, --export when stopped", "--night 2 --export cup.night", VERSION + RECENT),
    stopped("key card", "", VERSION),
    stopped("key export", "", VERSION),
    Row(
        "key import",
        command("new: key import", text="{words}"),
        VERSION,
        before=["stopped: --json key export", printed("words", "phrase")],
        grows=False,
    ),
    Row("key seal", command(SEAL), VERSION, ARGON, before=[PASSPHRASE], grows=False),
    Row("key unseal", command("stopped: key unseal"), VERSION, ARGON, before=[sealed_key], grows=False),
    Row(
        "key passphrase",
        command("stopped: key passphrase --new-passphrase-file other"),
        VERSION.times(2),
        ARGON,
        before=[sealed_key, file("other", "another long passphrase\n")],
        grows=False,
    ),
    stopped("audit verify", "", VERSION + AUDIT_CHECKS),
    stopped("audit report", "", VERSION + AUDIT_CHECKS),
    stopped("audit export", "", VERSION + AUDIT_CHECKS),
    Row("store check", command("stopped: store check"), COPY, reads_chain=True),
    stopped("store repair", "--dry-run", COPY),
    Row("store reset", command("guest: store reset"), OPEN, before=[stopped_guest]),
    stopped("backup create, the first", "--target backups", COPY),
    stopped("backup create, nothing new", "--target backups", VERSION + SHA256_TAIL, BACKUP),
    stopped("backup list", "--target backups", VERSION, BACKUP),
    stopped("backup verify", "--target backups", COPY, BACKUP),
    stopped("backup restore", "--target backups --replace", COPY, BACKUP),
    stopped("backup prune", "--target backups", VERSION, BACKUP),
    stopped("game export", "game.export", COPY),
    Row("game import", command("new: game import game.export"), COPY, before=[EXPORT]),
    Row("game restore", command("new: game restore --target game.export"), COPY, before=[EXPORT]),
    Row(
        "network new",
        command("new: network new --validator {card}"),
        VERSION,
        before=["new: key card", printed("card")],
        grows=False,
    ),
    stopped("network successor found", "--validator {card} --out successor", OPEN, *CARD),
    stopped("network successor verify", "successor", OPEN, *SUCCESSOR),
    stopped("network successor join", "successor --into next --network-key successor.key", OPEN, *SUCCESSOR),
]
