#!/usr/bin/env python3
"""Posts rolls, newly seated players and node alerts to a chat webhook.

[[plugin]]
name = "webhook"
run = ["python3", "/path/to/webhook.py"]
environment = { WEBHOOK_URL = "https://…" }     # for Discord also: WEBHOOK_FIELD = "content"
"""
import collections
import email.utils
import http.client
import io
import json
import os
import socket
import sys
import threading
import time
import urllib.error
import urllib.request

URL, FIELD = os.environ["WEBHOOK_URL"], os.environ.get("WEBHOOK_FIELD", "text")
ALERTS = {
    "halted": "the node has stopped: {reason}",
    "abstains": "this validator is not voting: {reason}",
    "evidence": "validator {validator} provably broke the rules: {what}",
    "left_out": "the network has a new key that was not issued to this node",
}
ATTEMPTS = 8
MAX_DELAY_SECONDS = 600
# Messages waiting to be posted. A full queue drops its oldest.
alerts, news = collections.deque(maxlen=1000), collections.deque(maxlen=100)
queued = threading.Semaphore(0)


class Pipe:
    """The named pipe that replaces the socket on Windows, with the methods that `http.client` calls."""

    def __init__(self) -> None:
        with open("api.pipe", encoding="ascii") as file:
            name = file.read()
        for attempts_left in reversed(range(200)):
            try:
                self.file = open(name, "r+b", buffering=0)
                break
            except OSError:  # the pipe is busy for a moment after each connection
                if not attempts_left:
                    raise
                time.sleep(0.05)

    def sendall(self, data: bytes) -> None:
        self.file.write(data)

    def makefile(self, mode: str) -> io.BufferedReader:
        return io.BufferedReader(self.file)

    def close(self) -> None:
        """Leaves the pipe to the response, which closes it."""


class Node(http.client.HTTPConnection):
    """A connection to the node's socket in this plugin's directory."""

    def connect(self):
        if os.name == "nt":
            self.sock = Pipe()
            return
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.connect("api.sock")


def get(path):
    """Reads the node's last known state, so that alerts are also posted while it is cut off."""
    node = Node("localhost")
    node.request("GET", f"{path}{'&' if '?' in path else '?'}stale")
    return json.load(node.getresponse())


def seats():
    tables = [get(f"/v1/tables/{table['id']}") for table in get("/v1/tables") if table["seats"]]
    return {(table["id"], seat["player"]) for table in tables for seat in table.get("seats", [])}


def label(key):
    """Returns a player's label, without the characters that chat services turn into mentions."""
    text = get(f"/v1/labels?keys={key}").get(key, key[:8])
    return text.translate(str.maketrans("@<>", "＠‹›"))


def validator(index):
    """Returns the label of the current validator with this index."""
    validators = get("/v1/changes").get("validators", [])
    return label(validators[index]["peer"]) if index < len(validators) else index


def retry_after(header):
    """Parses a Retry-After header, which has seconds or a date. Returns None if it is invalid."""
    try:
        return float(header)
    except (TypeError, ValueError):
        date = email.utils.parsedate_tz(header)
        return date and email.utils.mktime_tz(date) - time.time()


def post(message):
    """Posts a message, and retries after a rate limit, a server error or a network error."""
    body = json.dumps({FIELD: message}).encode()
    request = urllib.request.Request(URL, body, {"Content-Type": "application/json", "User-Agent": "bitcraps"})
    for attempt in range(ATTEMPTS):
        try:
            return urllib.request.urlopen(request, timeout=10).close()
        except urllib.error.HTTPError as error:
            reason, delay = error, retry_after(error.headers["Retry-After"])
            if error.code < 500 and error.code not in (408, 429):
                break
        except (OSError, http.client.HTTPException) as error:
            reason, delay = error, None
        time.sleep(min(MAX_DELAY_SECONDS, max(0, 2**attempt if delay is None else delay)))
    print(f"cannot post: {message} ({reason})", file=sys.stderr)


def enqueue(queue, message):
    queue.append(message)
    queued.release()


def read_events():
    """Queues a message for each event of interest. Never waits for the chat, so that no alert is missed."""
    known = seats()
    for line in sys.stdin.buffer:
        event = json.loads(line)
        kind = event["type"]
        if kind == "settled":
            one, other = event["dice"]
            enqueue(news, f"table {event['table']}, roll {event['round']}: {one}-{other} = {one + other}")
        elif event.get("transactions"):
            now = seats()
            for table, player in sorted(now - known):
                enqueue(news, f"{label(player)} has sat down at table {table}")
            known = now
        elif kind in ALERTS:
            if kind == "evidence":
                event["validator"] = validator(event["validator"])
            enqueue(alerts, ALERTS[kind].format(**event))


def post_all(has_ended):
    """Posts the queued messages, alerts first, until the events have ended and none is left."""
    while queued.acquire():
        is_last = has_ended.is_set()
        while alerts or news:
            post((alerts or news).popleft())
        if is_last:
            return


if not URL.startswith(("http://", "https://")):
    sys.exit("WEBHOOK_URL must start with https://")
ended = threading.Event()
poster = threading.Thread(target=post_all, args=(ended,), daemon=True)
poster.start()
read_events()
ended.set()
queued.release()
poster.join()
