"""Whether a restarted host keeps playing while others read its old blocks.

A full node that is over 2,048 blocks behind fetches a snapshot, and no setting changes that. So these happen at
once: Dana's full node fetches the nearly 2,048 blocks that it has missed, a new full node joins, a client reads
every block through the API, and the longest table is exported. Meanwhile the host makes transfers.
"""

import re
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from bench import Bench, Trial
from nodes import Connection, Node
from processes import BenchError, Meter, OverLimit, Process

NAME = "catch-up"
TURN_TARGET = 0.020
TRANSFER_INTERVAL = 0.1


@dataclass(frozen=True)
class CatchUp:
    """The host's figures, with CPU times in seconds. A node reports only its longest turn since the start."""

    longest_turn: float
    longest_turn_before: float
    failed_views: int
    transfers: int
    host_cpu: float
    peer_blocks: int
    is_cut_off: bool

    @property
    def passes(self) -> bool:
        return self.longest_turn < TURN_TARGET and not self.failed_views and not self.is_cut_off


def measure(bench: Bench) -> CatchUp:
    bench.reset()
    host, facts = bench.host, bench.game.facts
    turn_before, failures_before = metric(host, "node_turn_cpu_max_seconds"), failed_views(host)
    transfers, is_cut_off = 0, False
    with Trial(bench) as trial, ThreadPoolExecutor() as pool:
        dana = bench.game.copy("dana", trial.directory / "dana")
        words, _ = trial.prepare("host: hand export {long_table}")
        # This is the work of several rows.
        meter = Meter(3 * bench.settings.cpu_limit, host.process)
        try:
            with meter:
                guests = [host.guest(dana), host.guest(trial.directory / "finn")]
                export = Process(words, trial.directory)
                reading = pool.submit(read_blocks, host)
                while not (export.has_ended() and reading.done() and all(has(guest, facts.height) for guest in guests)):
                    host.submit("transfer", to=facts.ben_address, amount=1)
                    transfers += 1
                    time.sleep(TRANSFER_INTERVAL)
            export.finish()
            reading.result()
            if not has_block(guests[0], facts.dana_height + 1):
                raise BenchError("Dana's node took a snapshot instead of the blocks: build the games again")
        except OverLimit:
            is_cut_off = True
        finally:
            try:
                turn, failures = metric(host, "node_turn_cpu_max_seconds"), failed_views(host)
                cpu = meter.cost().cpu
            finally:
                # This also ends `read_blocks`.
                bench.reset()
    peer_blocks = facts.height - facts.dana_height
    return CatchUp(turn, turn_before, failures - failures_before, transfers, cpu, peer_blocks, is_cut_off)


def read_blocks(host: Node) -> None:
    with Connection(host.directory) as connection:
        for _ in connection.pages("/v1/blocks", 1):
            pass


def has(guest: Node, height: int) -> bool:
    guest.ready()
    return bool(guest.ask("/v1/status?stale")["height"] >= height)


def has_block(guest: Node, height: int) -> bool:
    return any(block["height"] == height for block in guest.ask(f"/v1/blocks?from={height}&stale")["blocks"])


def failed_views(host: Node) -> int:
    diagnosed = sum(entry["kind"] == "view_failed" for entry in host.ask("/v1/diagnostics"))
    return max(diagnosed, int(metric(host, "consensus_failures_total")))


def metric(host: Node, name: str) -> float:
    with Connection(host.directory) as connection:
        found = re.search(rf"^bitcraps_{name} (\S+)$", connection.open("/v1/metrics").read().decode(), re.MULTILINE)
    if not found:
        raise BenchError(f"the host has no metric {name}")
    return float(found[1])
