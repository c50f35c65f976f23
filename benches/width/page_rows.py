"""The rows of the web page. Their cost is that of the page with its workers, and the host's."""

import json
import os
import signal
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from actions import Action
from baselines import ROLL_CHECKS, baseline
from bench import Bench, Trial
from nodes import Node
from processes import BenchError, Cost, Process, cpu_time, tool
from rows import Baseline, Reason, Row, Sample

AT_TABLE = "#play[data-round]"
CHECKED = '#standings[data-check="checked"]'
# A page goes on drawing and storing for a moment after it is usable. This many seconds of that are counted.
AFTERMATH = 1


class Browser(Process):
    """`browser.mjs`. Its cost is that of the renderers: the other processes also work for Playwright."""

    def __init__(self, home: Path) -> None:
        script = Path(__file__).resolve().with_name("browser.mjs")
        super().__init__([tool("node"), script], home, stdin=subprocess.PIPE, env={"PATH": os.environ["PATH"]})
        self.requests = 0
        # The last known CPU time of each, also of those that have ended.
        self.renderers: dict[int, float] = {}

    def ask(self, **request: object) -> list[str]:
        """Performs a request of `browser.mjs`, and returns the paths that were loaded for it."""
        assert self.popen.stdin, "it is a pipe"
        self.requests += 1
        self.popen.stdin.write(json.dumps({"id": self.requests, **request}).encode() + b"\n")
        self.popen.stdin.flush()
        paths: list[str] = json.loads(self.await_line(f'"id":{self.requests},'))["paths"]
        return paths

    def kill(self) -> None:
        assert self.popen.stdin, "it is a pipe"
        if self.final is None:
            # Chromium has its own process group. Playwright closes it on this signal.
            os.kill(self.popen.pid, signal.SIGTERM)
            with suppress(OSError):
                self.popen.stdin.close()
            self.has_ended(within=10)
        super().kill()

    def cost(self) -> Cost:
        for pid in descendants(self.popen.pid):
            with suppress(OSError):
                words = Path(f"/proc/{pid}/cmdline").read_text()
                if "--type=renderer" in words and "--top-chrome-webui" not in words:
                    self.renderers[pid] = cpu_time(pid)
        return Cost(sum(self.renderers.values()))


def descendants(pid: int) -> Iterator[int]:
    with suppress(OSError):
        for children in Path(f"/proc/{pid}/task").glob("*/children"):
            with suppress(OSError):
                for child in map(int, children.read_text().split()):
                    yield child
                    yield from descendants(child)


@contextmanager
def chromium(trial: Trial, screen: str) -> Iterator[Browser]:
    """Opens an empty page with a new profile. Fails if the page reports an error."""
    browser = trial.bench.browser
    if not isinstance(browser, Browser) or browser.has_ended():
        browser = trial.bench.browser = Browser(trial.bench.home)
    try:
        browser.ask(screen=screen)
        if not browser.cost().cpu:
            raise BenchError("Chromium's renderers are not among the children in /proc")
        yield browser
        browser.ask(close=True)
    except BaseException:
        browser.kill()
        raise


def measured(trial: Trial, host: Node, browser: Browser, **request: object) -> Sample:
    time.sleep(AFTERMATH)
    with trial.meter(host.process, browser) as meter:
        paths = browser.ask(**request)
        time.sleep(AFTERMATH)
        return Sample(meter.cost(), json.dumps(paths).encode())


def load(screen: str, start_host: Callable[[Trial], Node], until: str, is_reload: bool) -> Action:
    def measure(trial: Trial) -> Sample:
        host = start_host(trial)
        link = host.ready()["link"]
        first = {"open": f"{link}&tv"} if screen == "tv" else {"open": link, "join": f"Maya {host.status('height')}"}
        with chromium(trial, screen) as browser:
            if not is_reload:
                return measured(trial, host, browser, **first, until=until)
            browser.ask(**first, until=until)
            return measured(trial, host, browser, reload=True, until=until)

    return measure


def tonight(trial: Trial) -> Node:
    return trial.bench.host


def tournament(trial: Trial) -> Node:
    """Starts the host as it was before the tournament's last come-out."""
    host = trial.bench.start_host(trial.game.copy("tournament", trial.directory / "host"))
    host.run("invite", "--group", "--no-approve")
    return host


def download(is_cached: bool) -> Callable[[Bench, bytes], float]:
    """Chromium opens a text file of the host's, and fetches the files that the row has loaded."""

    def measure(bench: Bench, output: bytes) -> float:
        # A row that was cut off has no list.
        paths = json.loads(output or b"[]")
        request = {"open": bench.host.ready()["link"].partition("#")[0] + "boot.js", "download": paths}
        with Trial(bench) as trial, chromium(trial, "phone") as browser:
            if is_cached:
                browser.ask(**request)
            return measured(trial, bench.host, browser, **request).cost.cpu

    return measure


DOWNLOAD = Baseline("Chromium fetching the same files", download(is_cached=False))
REVALIDATION = Baseline("Chromium fetching the same files again", download(is_cached=True))
RUNNING = Reason(6, "The page also runs those files: it starts a light node, verifies proofs and draws the table.")
FIRST_LOAD = load("phone", tonight, AT_TABLE, is_reload=False)
RELOAD = load("phone", tonight, AT_TABLE, is_reload=True)

ROWS = [
    Row("page, first load", FIRST_LOAD, DOWNLOAD, RUNNING, once=True),
    Row("page, reload", RELOAD, REVALIDATION, RUNNING, once=True),
    Row("page, TV, first load", load("tv", tonight, AT_TABLE, is_reload=False), DOWNLOAD, RUNNING, once=True),
    Row("page, TV, reload", load("tv", tonight, AT_TABLE, is_reload=True), REVALIDATION, RUNNING, once=True),
    Row(
        "page, first load in a tournament",
        load("phone", tournament, CHECKED, is_reload=False),
        baseline("a first load at an ordinary table", FIRST_LOAD) + ROLL_CHECKS,
        once=True,
    ),
    Row(
        "page, return to a tournament",
        load("phone", tournament, CHECKED, is_reload=True),
        baseline("a reload at an ordinary table", RELOAD),
        once=True,
    ),
]
