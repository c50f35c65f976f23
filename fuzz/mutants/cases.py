"""Runs a case, which is a fuzz target's input or a unit test of the core, with or without a mutant."""

import os
import resource
import select
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from tree import TREE

# In place of a target's name.
TESTS = "tests"
# Longer than any input takes that does not hang, also on a busy machine.
TIMEOUT_SECONDS = 120
# The same for a quick test, which runs unoptimised.
TEST_CPU_SECONDS = 20
MEMORY_BYTES = 4 << 30
# The mutant that changes nothing.
NONE = 0


class Case(NamedTuple):
    target: str
    # An input in hexadecimal, or a test's name.
    input: str


@dataclass(frozen=True)
class Outcome:
    failure: str | None
    reached: tuple[int, ...] = ()


class Runner:
    """Runs one case at a time. Keeps a worker process between inputs, because preparing `peer` takes seconds."""

    def __init__(self, worker: Path | None, tests: Path | None) -> None:
        self.worker, self.tests = worker, tests
        self.process: subprocess.Popen[str] | None = None
        self.prepared: set[str] = set()
        self.finished_seconds = 0.0

    def cases_of(self, target: str) -> list[Case]:
        """Returns the quick tests, or a target's corpus, regressions, seeds and sweep."""
        if target == TESTS:
            return [Case(TESTS, name) for name in sorted(self.list_tests() - self.list_tests("--ignored"))]
        files = [*TREE.glob(f"fuzz/corpus/{target}/*"), *TREE.glob(f"fuzz/regressions/{target}/*")]
        generated = self.request(f"inputs {target}")
        self.restart()
        if generated is None:
            sys.exit(f"{target} fails without a mutant: see `fuzz/run 1 {target}`")
        inputs = {"", *generated.split(), *(file.read_bytes().hex() for file in files)}
        return [Case(target, text) for text in sorted(inputs)]

    def list_tests(self, *options: str) -> set[str]:
        listed = subprocess.check_output([str(self.tests), "--list", "--format=terse", *options], text=True)
        return {line.removesuffix(": test") for line in listed.splitlines()}

    def blame(self, case: Case, mutant: int) -> str | None:
        """Returns a case's failure if the mutant causes it: the case fails, passes without it, and fails again."""
        if not self.run(case, mutant).failure:
            return None
        if self.run(case, NONE).failure:
            # The first failure may have damaged the worker.
            self.restart()
            return None
        return self.run(case, mutant).failure

    def run(self, case: Case, mutant: int) -> Outcome:
        """Runs a case. The empty input stands for its target's preparation, so it runs in a new process."""
        if case.target == TESTS:
            return self.run_test(case.input, mutant)
        if not case.input:
            self.restart()
            outcome = self.run_input(case, mutant)
            if mutant != NONE:
                self.restart()
            return outcome
        if case.target not in self.prepared:
            # Neither the preparation's time nor its guards count for this input.
            before = self.cpu_seconds()
            self.run_input(Case(case.target, ""), NONE)
            self.finished_seconds -= self.cpu_seconds() - before
        return self.run_input(case, mutant)

    def run_input(self, case: Case, mutant: int) -> Outcome:
        self.prepared.add(case.target)
        response = self.request(f"run {case.target} {mutant} {case.input}")
        if response is None:
            return Outcome("it hangs, or runs out of memory or stack")
        verdict, _, rest = response.partition(" ")
        return Outcome(rest) if verdict == "failed" else Outcome(None, tuple(map(int, rest.split())))

    def request(self, line: str) -> str | None:
        """Returns the worker's response, or None if it dies or hangs."""
        if self.process is None:
            pipe = subprocess.PIPE
            command = [str(self.worker)]
            self.process = subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=subprocess.DEVNULL, text=True)
            resource.prlimit(self.process.pid, resource.RLIMIT_AS, (MEMORY_BYTES, MEMORY_BYTES))
        assert self.process.stdin and self.process.stdout
        print(line, file=self.process.stdin, flush=True)
        is_ready = select.select([self.process.stdout], [], [], TIMEOUT_SECONDS)[0]
        response = self.process.stdout.readline() if is_ready else ""
        if not response:
            self.restart()
            return None
        return response.rstrip("\n")

    def restart(self) -> None:
        if self.process:
            self.finished_seconds = self.cpu_seconds()
            self.process.kill()
            self.process.communicate()
        self.process = None
        self.prepared.clear()

    def run_test(self, name: str, mutant: int) -> Outcome:
        with tempfile.NamedTemporaryFile("r") as reached, tempfile.TemporaryFile("w+") as output:
            settings = {"BITCRAPS_MUTANT": str(mutant), "BITCRAPS_REACHED": reached.name}
            # A property test would otherwise shrink its failure, and store it for later runs.
            settings |= {"PROPTEST_RNG_SEED": "1", "PROPTEST_MAX_SHRINK_ITERS": "0"}
            settings |= {"PROPTEST_DISABLE_FAILURE_PERSISTENCE": "1", "RUST_BACKTRACE": "0"}
            limits = f"ulimit -t {TEST_CPU_SECONDS} -v {MEMORY_BYTES >> 10}"
            command = ["bash", "-c", f'{limits} && exec "$0" --exact "$1"', str(self.tests), name]
            test = subprocess.Popen(command, cwd=TREE / "protocol", env=os.environ | settings, stdout=output, stderr=output)
            _, test.returncode, usage = os.wait4(test.pid, 0)
            self.finished_seconds += usage.ru_utime + usage.ru_stime
            if test.returncode:
                output.seek(0)
                return Outcome(" ".join(output.read().partition("panicked at")[2].split()) or "it is killed")
            return Outcome(None, tuple(map(int, reached.read().split())))

    def cpu_seconds(self) -> float:
        """The CPU time of all cases so far."""
        if self.process is None:
            return self.finished_seconds
        nanoseconds = Path(f"/proc/{self.process.pid}/schedstat").read_text().split()[0]
        return self.finished_seconds + int(nanoseconds) / 1e9
