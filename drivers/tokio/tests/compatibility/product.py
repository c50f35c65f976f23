"""Runs the program under test, and sends requests to its nodes."""

import contextlib
import json
import os
import re
import signal
import socket
import subprocess
import tempfile
import threading
import time
from http.client import HTTPConnection, HTTPException
from pathlib import Path

MONITOR_PORT, WEB_PORT = 47781, 47782

# The limit of every wait, in seconds. Only a failing check reaches it.
TIMEOUT = 180
# Seconds after which a node gives up on a clean stop, and ends with 1. That is excused only on an overloaded machine.
STOP_LIMIT = 6
CHAIN_READ = re.compile(r"/v1/(supply|accounts|labels|tables(?!/\d+/chat)|games|history|activity|header|blocks|changes)")


class Product:
    """A binary that runs in `home`, without the user's configuration."""

    def __init__(self, binary, home):
        self.binary, self.home, self.running = os.path.abspath(binary), home, []
        self.environment = {
            "PATH": os.environ.get("PATH", ""),
            "HOME": home,
            "TZ": "UTC",
            "BITCRAPS_LAN": "off",
            "BITCRAPS_LOG": "error",
        }

    def beside(self, name):
        """Returns another program of the same build."""
        return Product(Path(self.binary).with_name(name), self.home)

    def call(self, *arguments, data=None, stdin="", env=None, timeout=2 * TIMEOUT):
        line = [self.binary, *(["--data-dir", data] if data else []), *map(str, arguments)]
        return subprocess.run(
            line,
            input=stdin,
            capture_output=True,
            check=False,
            text=True,
            cwd=self.home,
            timeout=timeout,
            env={**self.environment, **(env or {})},
        )

    def run(self, *arguments, **more):
        """Runs a command that must succeed, and returns its output."""
        done = self.call(*arguments, **more)
        if done.returncode:
            command = " ".join(map(str, (Path(self.binary).name, *arguments)))[:200]
            raise CheckError(f"{command} exited with {done.returncode}: {(done.stderr or done.stdout).strip()[-400:]}")
        return done.stdout.strip()

    def json(self, *arguments, **more):
        return json.loads(self.run(*arguments, "--json", **more))

    def roll(self, data, table=1):
        """Rolls the dice, and waits until the bets are paid."""
        rolled = self.json("roll", table, data=data)
        until(lambda: not Api(data).get(f"/v1/tables/{table}")["rolling"], "a roll being settled")
        return rolled

    def node(self, data, *arguments, env=None):
        node = Node(self, data, arguments or ("node",), env or {})
        self.running.append(node)
        return node.wait_until_ready()

    def alone(self, data, *flags):
        """Starts a node without its network, whose reads accept the last known figures."""
        node = self.node(data, "node", *(flags or ("--listen", "off")))
        node.accepts_stale = True
        return node

    def kill_all(self):
        while self.running:
            self.running.pop().kill()


class CheckError(Exception):
    """Something that worked in the released version does not."""


class Api:
    """A client for the Unix socket in a data directory."""

    def __init__(self, data):
        self.data, self.accepts_stale = data, False

    def open(self, method, path, body=None, headers=None):
        """Sends a request. A body is sent as JSON unless it is a string."""
        if self.accepts_stale and method == "GET" and CHAIN_READ.match(path):
            path += "&stale" if "?" in path else "?stale"
        connection = HTTPConnection("localhost")
        connection.sock = socket.socket(socket.AF_UNIX)
        connection.sock.settimeout(TIMEOUT)
        connection.sock.connect(os.path.join(self.data, "api.sock"))
        is_text = body is None or isinstance(body, str)
        # It may be refused before the body is sent.
        with contextlib.suppress(BrokenPipeError):
            connection.request(
                method,
                path,
                body if is_text else json.dumps(body),
                (headers or {}) if is_text else {"Content-Type": "application/json"},
            )
        return connection.getresponse()

    def request(self, method, path, body=None):
        """Returns the status, content type and text of a response."""
        with self.open(method, path, body) as answer:
            return answer.status, answer.getheader("Content-Type"), answer.read().decode()

    def get(self, path):
        """Returns a response's JSON, as soon as the node is not busy."""
        status, _, text = until(lambda: (answer := self.request("GET", path))[0] != 503 and answer, f"GET {path}")
        if status != 200:
            raise CheckError(f"GET {path} returned {status}: {text[:300]}")
        return json.loads(text)


class Node(Api):
    """A running `node`, `join`, `relay` or `host`."""

    def __init__(self, product, data, arguments, env):
        super().__init__(data)
        self.ready, self.lines = None, []
        line = [product.binary, "--data-dir", data, *map(str, arguments), "--json"]
        self.log = Path(product.home, "nodes.log")
        with self.log.open("a") as log:
            self.process = subprocess.Popen(
                line,
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=log,
                text=True,
                cwd=product.home,
                env={**product.environment, **env},
            )
        self.what = " ".join(line[3:])[:200]

    def wait_until_ready(self):
        watchdog = threading.Timer(TIMEOUT, self.process.kill)
        watchdog.daemon = True
        watchdog.start()
        for line in self.process.stdout:
            self.lines.append(line)
            message = json.loads(line)
            if message.get("ready") or "hosting" in message:
                watchdog.cancel()
                self.ready = message
                threading.Thread(target=self.lines.extend, args=(self.process.stdout,), daemon=True).start()
                return self
        raise CheckError(f"{self.what} exited with {self.process.wait()}: {self.log.read_text().strip()[-400:]}")

    def wait_for_line(self, key, is_wanted=lambda value: True):
        """Waits for a line of output that has this key, and returns it."""

        def printed():
            has_ended = self.process.poll() is not None
            lines = map(json.loads, list(self.lines))
            line = next((line for line in lines if key in line and is_wanted(line[key])), None)
            if line or not has_ended:
                return line
            raise CheckError(f"{self.what} exited with {self.process.returncode}: {self.lines[-1:]}")

        return until(printed, f"{self.what} printing {key}")

    def stop(self):
        started = time.monotonic()
        self.process.send_signal(signal.SIGTERM)
        code = self.process.wait(TIMEOUT)
        is_starved = (
            code == 1
            and time.monotonic() - started >= STOP_LIMIT
            and os.getloadavg()[0] > 4 * len(os.sched_getaffinity(0))
        )
        if code and not is_starved:
            raise CheckError(f"{self.what} exited with {code} after SIGTERM")

    def kill(self):
        if self.process.poll() is None:
            self.process.kill()
            self.process.wait()


def scratch_directory():
    """Returns a temporary directory. It ignores TMPDIR, because the path of a Unix socket must be short."""
    return tempfile.TemporaryDirectory(prefix="bitcraps-", dir="/tmp")


def first_json(done):
    """The JSON that a call printed first. An error may follow it."""
    return json.JSONDecoder().raw_decode(done.stdout)[0]


def until(found, what, seconds=TIMEOUT):
    """Polls `found` until it returns a true value or the number 0, and returns that."""
    end, pause = time.monotonic() + seconds, 0.05
    while time.monotonic() < end:
        if (it := found()) or it == 0 and it is not False:
            return it
        time.sleep(pause)
        pause = min(1.5 * pause, 0.4)
    raise CheckError(f"timed out after {seconds} s, waiting for {what}")


class Events:
    """Collects the event streams of nodes in the background."""

    def __init__(self, *nodes, path="/v1/events", headers=None):
        self.kinds, self.received = set(), []
        for node in nodes:
            lines = node.open("GET", path, headers=headers)
            if lines.status != 200:
                raise CheckError(f"GET {path} returned {lines.status}: {lines.read()[:300]}")
            threading.Thread(target=self.read, args=(lines,), daemon=True).start()

    def read(self, lines):
        # Its node may be killed.
        with lines, contextlib.suppress(OSError, HTTPException):
            for line in lines:
                event = json.loads(line)
                self.received.append(event)
                self.kinds.add(event["type"])

    def wait_for(self, *kinds):
        for kind in kinds:
            until(lambda kind=kind: kind in self.kinds, f"the event {kind}")
        return self


def fetch(port, path):
    """Returns the status and text of a GET request on loopback."""
    connection = HTTPConnection("127.0.0.1", port, timeout=TIMEOUT)
    connection.request("GET", path, headers={"Connection": "close"})
    with connection.getresponse() as answer:
        return answer.status, answer.read().decode()


def page_request(request, path="/keys"):
    """Sends one of the page's requests about spare keys or codes."""
    connection = HTTPConnection("127.0.0.1", WEB_PORT, timeout=TIMEOUT)
    connection.request(
        "POST",
        path,
        json.dumps(request),
        {"Content-Type": "application/json", "Origin": f"http://127.0.0.1:{WEB_PORT}", "Connection": "close"},
    )
    with connection.getresponse() as answer:
        if answer.status != 200:
            raise CheckError(f"POST {path} {request['type']} returned {answer.status}: {answer.read()[:300]}")
        return json.loads(answer.read())
