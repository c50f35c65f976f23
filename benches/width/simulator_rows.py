"""The rows of the simulator's commands, on tiny inputs. None of them uses a game."""

from actions import command
from baselines import GIT, baseline
from bench import Step
from preparation import file
from rows import Baseline, Row

SIZE = "--nodes 4 --rolls 5"
NETWORK = f"{SIZE} --until 1s"
RUN = baseline("a plain run", command(f"sim: run {NETWORK}"))
DEV = baseline("`dev` with as many nodes and rolls", command(f"empty: dev {SIZE} --web off"))
VERSION = baseline("`sim --version`", command("sim: --version"))
SAVED = f"sim: run {NETWORK} --save run.sim"
REGIONS = file("regions.csv", "ms,east,west\neast,2,60\nwest,60,2\n")


def row(name: str, words: str, yardstick: Baseline, *before: Step) -> Row:
    action = command(f"sim: {name.partition(',')[0]} {words}")
    return Row(f"sim {name}", action, yardstick, before=before, grows=False, once=bool(before))


ROWS = [
    row("--version", "", GIT),
    row("strategies", "", VERSION),
    row("run", NETWORK, DEV),
    row("run, a hostile validator and a crash", f"{NETWORK} --byzantine 1 --crashes 1", RUN),
    row("run, --html", f"{NETWORK} --html run.html", RUN),
    row("run, --csv", f"{NETWORK} --csv run.csv", RUN),
    row("run, --trace", f"{NETWORK} --trace run.trace", RUN),
    row("run, --regions", f"{NETWORK} --regions regions.csv", RUN, REGIONS),
    row("run, --tournament", "--nodes 4 --tournament 1", RUN.times(2)),
    row("replay", "run.sim", RUN, SAVED),
    row("show", "run.sim", RUN, SAVED),
    row("diff", "run.trace run.trace", VERSION, f"sim: run {NETWORK} --trace run.trace"),
    row("swarm, two seeds", f"--seeds 1..2 --profile lan {NETWORK}", RUN.times(2)),
    row("merge", "swarm.json", VERSION, f"sim: swarm --seeds 1..1 --profile lan {NETWORK} --json swarm.json"),
    row("sweep, two values", "players 1,2 --seeds 1..1 " + NETWORK, RUN.times(2)),
    row("check-determinism, one seed", f"--seeds 1..1 -- {NETWORK}", RUN.times(2)),
    row("twins, two scenarios", "--rounds 1 --max 2", RUN.times(2)),
    row("nights, one seed", "--seeds 1..1", RUN.times(2)),
    row("components, one test", "--test mempool --seeds 1..1", RUN),
    row("canary, one flaw", "threshold-too-low", RUN),
    row(
        "shrink, four attempts",
        "failed/canary-threshold-too-low.sim --attempts 4",
        RUN.times(4),
        "sim: canary threshold-too-low --keep failed",
    ),
]
