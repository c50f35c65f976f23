"""The yardsticks. Each is another program doing the same kind of work, or a simpler use of this one that has a row
of its own. All are measured in the same run, when a row first needs them."""

import functools
import re
from collections.abc import Callable
from pathlib import Path

from actions import Action, command, events, get, idle_host, requests, start
from bench import Bench, Trial
from games import SNAPSHOT_INTERVAL
from nodes import Connection, Node
from processes import BenchError, Process, tool
from rows import CHEAP, Baseline, Sample

REPEATS = 5
# A baseline that costs fewer CPU seconds is measured again beside each row, because such times vary with the load.
TINY = 0.002
MIN_INPUT_BYTES = 1_000_000


def baseline(name: str, action: Action) -> Baseline:
    """Makes a baseline of the cheapest repetition of an action."""

    def measure(bench: Bench, _: bytes) -> float:
        if bench.baselines.get(name, 0) < TINY:
            costs: list[float] = []
            while len(costs) < REPEATS and sum(costs) < 2 * CHEAP and not (costs and action is idle_host):
                with Trial(bench) as trial:
                    costs.append(action(trial).cost.cpu)
            bench.baselines[name] = min(costs)
        return bench.baselines[name]

    return Baseline(name, measure)


def other_program(name: str, *words: str | Path) -> Action:
    return lambda trial: Sample(Process([tool(name), *words], trial.directory).finish().cost())


def curl(trial: Trial) -> Sample:
    host = trial.bench.host
    with trial.meter(host.process) as meter:
        words = ["--fail", "--unix-socket", str(host.directory / "api.sock"), "http://localhost/v1/health/live"]
        meter.add(Process([tool("curl"), *words], trial.directory)).finish()
        return Sample(meter.cost())


def hashing(segments: slice) -> Action:
    return lambda trial: other_program("sha256sum", *trial.game.journal()[segments])(trial)


def transfer(connection: Connection, trial: Trial) -> bytes:
    operation = {"type": "transfer", "to": trial.game.facts.ben_address, "amount": 1}
    return connection.open("/v1/transactions", {"operation": operation, "wait": True}).read()


def new_host(trial: Trial) -> Node:
    return Node.host(trial.program, trial.directory / "new")


def plain_node(trial: Trial, directory: Path) -> Node:
    return Node(trial.program, directory, "node", "--listen", "127.0.0.1:0", "--web", "off")


def restart_new_game(trial: Trial) -> Sample:
    host = new_host(trial)
    host.ready()
    host.process.interrupt()
    return start(lambda trial: plain_node(trial, host.directory), until_idle=False)(trial)


def filtering(name: str, *words: str) -> Callable[[Bench, bytes], float]:
    """Returns the cost of a tool for some input, without that of its start."""

    def run(bench: Bench, content: bytes) -> float:
        with Trial(bench) as trial:
            (trial.directory / "input").write_bytes(content)
            return other_program(name, *words, "input")(trial).cost.cpu

    def measure(bench: Bench, content: bytes) -> float:
        if not content:
            return 0
        if name not in bench.baselines:
            bench.baselines[name] = min(run(bench, b"") for _ in range(3))
        empty, copies = bench.baselines[name], 1 + MIN_INPUT_BYTES // len(content)
        # The input is repeated until the noise of the tool's start cannot hide the work.
        while (work := run(bench, (content + b"\n") * copies) - empty) < 2 * empty:
            copies *= 3
        return work / copies

    return measure


@functools.cache
def signature_seconds(scratch: Path) -> float:
    printed = Process([tool("openssl"), "speed", "-seconds", "1", "ed25519"], scratch).finish().output().decode()
    if not (found := re.search(r"Ed25519\).*\s([\d.]+)\s*$", printed)):
        raise BenchError(f"openssl speed printed no rate for Ed25519: {printed[-200:]}")
    return 1 / float(found[1])


def signatures(name: str, count: Callable[[Bench], int]) -> Baseline:
    """Ed25519 signature checks by OpenSSL."""
    return Baseline(name, lambda bench, _: count(bench) * signature_seconds(bench.scratch))


def audit_lines(bench: Bench) -> int:
    return sum(path.read_bytes().count(b"\n") for path in (bench.game.directory / "host" / "audit").glob("*.log"))


def snapshot_before(height: int) -> int:
    return height // SNAPSHOT_INTERVAL * SNAPSHOT_INTERVAL


GIT = baseline("`git --version`", other_program("git", "--version"))
CURL = baseline("`curl` of one request", curl)
SHA256 = baseline("`sha256sum` of the journal", hashing(slice(None)))
SHA256_TAIL = baseline("`sha256sum` of the last two segments", hashing(slice(-2, None)))
JQ = Baseline("`jq` on the output", filtering("jq", "--compact-output", "."))
# For output that is not JSON.
JQ_LINES = Baseline("`jq -R` on the output", filtering("jq", "--raw-input", "."))
# A thousand hands have about 8,500 rolls.
JQ_ROLLS = Baseline("`jq` on a line per roll", lambda bench, _: JQ.measure(bench, b'{"dice":[3,4]}\n' * 8500))
AUDIT_CHECKS = signatures("a signature check per audit line", audit_lines)
# The dice's BLS signature takes two pairings, which cost about as much as ten of OpenSSL's checks.
ROLL_CHECKS = signatures("ten signature checks per roll", lambda bench: 10 * bench.game.facts.tournament_rolls)
ONE_ROLL_CHECKS = signatures("ten signature checks", lambda _: 10)

VERSION = baseline("`--version`", command("empty: --version"))
HEALTH = baseline("`health`", command("host: health live"))
NOT_FOUND = baseline("a request for an unknown path", get("/v1/unknown", status=404))
REQUEST = baseline("a trivial request", get("/v1/health/live"))
TRANSFER = baseline("a transaction", requests(transfer))
NEW_HOST = baseline("the start of a new game", start(new_host, until_idle=True))
RESTART = baseline("the restart of a new game's node", restart_new_game)
IDLE_HOST = baseline("the idle host", idle_host)

# A pass reads and executes blocks, and reports their events.
PASS = baseline("a pass over the chain", events(lambda _: 0))
TAIL = baseline("a pass since the last snapshot", events(lambda trial: snapshot_before(trial.game.facts.height)))
RECENT = baseline("a pass since the tournament began", events(lambda trial: trial.game.facts.dana_height))
