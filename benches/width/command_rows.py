"""The rows of the commands that work on a running game, and of those that need no game."""

from collections.abc import Sequence
from dataclasses import replace

from actions import command, follower, screen
from baselines import (
    CURL,
    GIT,
    HEALTH,
    IDLE_HOST,
    JQ,
    JQ_LINES,
    JQ_ROLLS,
    NEW_HOST,
    ONE_ROLL_CHECKS,
    PASS,
    RECENT,
    RESTART,
    ROLL_CHECKS,
    TAIL,
    TRANSFER,
    VERSION,
)
from bench import Step
from preparation import crowd, end_night, hands, host_address, line_bet, newcomer, old_roll, payment, printed, tonight
from rows import Baseline, Reason, Row

WRITE = HEALTH + TRANSFER
VOTES = Reason(6, "Each of four validators also checks the votes and key shares of the other three.")
CLOCK = Reason(6, "It includes the host, which also answers its requests, and it redraws a clock every second.")
ODDS = "host: table odds {late_table}"
SIT, STAND = "host: sit {tonight}", "host: stand {tonight}"
BEN_SITS, BEN_STANDS = "ben: sit {tonight}", "ben: stand {tonight}"
BET, DOWN = "host: bet {late_table} place 6 6", "host: down {late_table} place 6"


def offline(name: str, words: str = "", baseline: Baseline = VERSION) -> Row:
    return Row(name, command(f"empty: {name.partition(',')[0]} {words}"), baseline, grows=False)


def read(name: str, words: str = "", baseline: Baseline = HEALTH, at: str = "host") -> Row:
    return Row(name, command(f"{at}: {name.partition(',')[0]} {words}"), baseline, before=[tonight])


def write(name: str, words: str = "", *before: Step, undo: Sequence[str] = (), at: str = "host") -> Row:
    """A command that changes the game. After the steps of `undo`, it can be repeated."""
    return Row(name, command(f"{at}: {name.partition(',')[0]} {words}"), WRITE, before=[tonight, *before], after=undo)


def once(row: Row) -> Row:
    return replace(row, once=True)


WITHOUT_GAME = [
    offline("--version", baseline=GIT),
    offline("--help"),
    offline("completions", "bash"),
    offline("man"),
    replace(
        offline("man, all pages", "--out pages"), reason=Reason(12, "It writes a page for each of over 100 commands.")
    ),
    offline("manual, a page", "--text game-night"),
    offline("manual, a search", "--text forgot my pasword"),
    offline("odds, one bet", "place 6"),
    offline("odds, all bets"),
    offline("hand simulate, 1,000 hands", "3-point molly --hands 1000 --seed 1 --threads 1", VERSION + JQ_ROLLS),
    Row("hand play, 2,000 rolls", command("empty: hand play hands"), VERSION + JQ, before=[hands], grows=False),
    offline("export-page", "page"),
    offline("config template"),
    replace(offline("dev, 3 rolls", "--nodes 4 --rolls 3 --web off", NEW_HOST.times(4)), reason=VOTES),
]

READS = [
    read("health", "live", CURL),
    read("status"),
    read("balance"),
    read("history"),
    read("history, all as CSV", "--csv", HEALTH + JQ_LINES),
    read("history, all as text", "--since 2020-01-01", HEALTH + JQ_LINES),
    read("history, of a guest", "--player ben"),
    read("standings"),
    read("standings, all nights", "--nights --csv", HEALTH + TAIL),
    read("standings, of the tournament", "--night 2", HEALTH + TAIL),
    read("game show"),
    read("game key-copies"),
    read("game host-link"),
    read("table list"),
    read("table show", "{late_table}"),
    # The API's row has the first request.
    Row("table odds, again", command(ODDS), HEALTH, before=[ODDS]),
    read("chat, recent messages", "{tonight}"),
    read("network changes"),
    read("network header"),
    read("config show"),
    read("config check"),
    read("doctor, running"),
    read("bugreport"),
    Row("table watch, first output", follower("host: table watch {late_table}", "."), HEALTH),
    Row("play, --plain", command("host: play --plain {late_table}", text="quit\n"), HEALTH),
    Row("play, first screen", screen("host: play {late_table}", b"late", is_idle=False), HEALTH),
    Row("play, idle", screen("host: play {late_table}", b"late", is_idle=True), IDLE_HOST, CLOCK, once=True),
    Row("receipt, old roll", command("host: receipt {long_table}:{roll}"), HEALTH + TAIL, before=[old_roll], once=True),
    Row("hand export, late table", command("host: hand export {late_table}"), HEALTH + TAIL, once=True),
    Row(
        "hand export, long table", command("host: hand export {long_table}"), HEALTH + PASS, once=True, reads_chain=True
    ),
    # Fair dice fail the statistical tests, with exit code 1, in one game of 333.
    Row("table stats, late table", command("host: table stats {late_table}", (0, 1)), HEALTH + TAIL, once=True),
    Row(
        "table stats, long table",
        command("host: table stats {long_table}", (0, 1)),
        HEALTH + PASS,
        once=True,
        reads_chain=True,
    ),
    Row("standings, --export", command("host: standings --export cup.night"), HEALTH + RECENT, once=True),
    Row(
        "network rotate, --dry-run",
        command("host: network rotate --dry-run"),
        HEALTH + PASS,
        once=True,
        reads_chain=True,
    ),
    Row(
        "verify, a receipt",
        command("stopped: verify roll.receipt"),
        VERSION + ONE_ROLL_CHECKS,
        before=["host: receipt {late_table}:1 --out roll.receipt"],
    ),
    Row(
        "verify, a tournament",
        command("empty: verify cup.night"),
        VERSION + ROLL_CHECKS,
        before=["stopped: standings --night 2 --export cup.night"],
        once=True,
    ),
]

WRITES = [
    write("transfer", "ben 1"),
    write("name", "annie", undo=["host: name anna"]),
    write("transaction", "{id}", payment),
    write("cancel"),
    write("invite", "--chips 10"),
    write("invite, for the group", "--group"),
    write("chat, at a table", "{tonight} nice roll"),
    once(write("store snapshot")),
    write("sit", "{tonight}", undo=[STAND]),
    write("stand", "{tonight}", SIT),
    write("ready", "{tonight}", SIT, undo=[STAND]),
    write("bet", "{late_table} place 6 6", undo=[DOWN]),
    write("down", "{late_table} place 6", BET),
    write("on", "{late_table} place 6", BET, undo=[DOWN]),
    write("off", "{late_table} place 6", BET, undo=[DOWN]),
    write("roll", "{late_table}", line_bet),
    write("table fund", "{late_table} 100"),
    write("table draw", "{late_table} 100"),
    # A node opens only a few tables in a short time.
    once(write("table open", "side 1000")),
    once(write("table close", "brief", "host: table open brief 1000")),
    write("game pause", undo=["host: game resume"]),
    write("game resume", "", "host: game pause"),
    write("game goal", "10000", undo=["host: game goal off"]),
    write("game rebuys", "100", undo=["host: game rebuys off"]),
    # A bot has a node of its own.
    replace(write("game bots", "1", undo=["host: game bots 0"]), baseline=WRITE + RESTART),
]

WITH_GUESTS = [
    read("status, at a light node", at="ben"),
    read("balance, at a light node", at="ben"),
    read("standings, at a light node", at="ben"),
    read("table show, at a light node", "{late_table}", at="ben"),
    write("transfer, at a light node", "{host_address} 1", host_address, at="ben"),
    write("chat, to a peer", "{host_address} hello", host_address, at="ben"),
    write("rebuy", undo=["ben: rebuy --cancel"], at="ben"),
    write("game rebuy", "ben"),
    write("game decline", "ben", "ben: rebuy"),
    write("game mute", "ben", undo=["host: game unmute ben"]),
    write("game unmute", "ben", "host: game mute ben"),
    write("game remove", "ben", undo=["host: game readmit ben"]),
    write("game readmit", "ben", "host: game remove ben"),
    write("pass-dice", "{tonight}", SIT, BEN_SITS, undo=[STAND, BEN_STANDS]),
    write("game skip", "", BEN_SITS, SIT, undo=[STAND]),
    once(write("break", "", BEN_SITS, undo=["ben: break --end", BEN_STANDS], at="ben")),
    write("game forget", "{newcomer}", newcomer),
    write(
        "game admit", "--all", "host: invite --group --approve", newcomer, undo=["host: invite --group --no-approve"]
    ),
    # This ends the link with which newcomers join.
    write("game revoke", undo=["host: invite --group --new-link"]),
    write("network apply", undo=["dana: network apply --withdraw"], at="dana"),
    write("network decline", "dana", "dana: network apply"),
    write("network change", "--add {card} --yes", "dana: key card", printed("card"), undo=["host: network withdraw"]),
    write("network withdraw", "", "dana: key card", printed("card"), "host: network change --add {card} --yes"),
    write("network upgrade"),
    # At a table without rolls, this would open a lobby at once.
    write("game tournament", "on", end_night, undo=["host: game tournament off"]),
    once(write("game again", "", end_night)),
    once(write("game start", "", end_night, "host: game again --lobby")),
    once(write("game last-hand")),
    Row(
        "standings, 100 members", command("host: standings"), HEALTH + JQ_LINES, before=[crowd], once=True, grows=False
    ),
]
