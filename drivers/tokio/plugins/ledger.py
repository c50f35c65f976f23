#!/usr/bin/env python3
"""Appends your account history to ledger.csv, for use in a spreadsheet.

[[plugin]]
name = "ledger"
run = ["python3", "/path/to/ledger.py"]
"""
import csv
import http.client
import io
import json
import os
import re
import socket
import sys
import time
from datetime import datetime, timezone

FILE = "ledger.csv"
COLUMNS = ["time", "block", "event", "table", "name", "round", "bet", "amount", "dice", "change", "balance", "peer"]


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


def history(since, start):
    while True:
        node = Node("localhost")
        node.request("GET", f"/v1/history/pages?since={since}&from={start}")
        found = json.load(node.getresponse())
        if "error" in found and found["error"]["code"] != "busy":
            sys.exit(found["error"]["message"])
        if "ledger" in found and found["height"] >= found["newest"]:
            return found
        time.sleep(1)  # the node is still indexing its history


def text(value):
    """Prefixes an apostrophe to text that a spreadsheet would evaluate as a formula."""
    value = re.sub("[\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]", "", value)  # direction marks
    return "'" + value if value.lstrip().startswith(("=", "+", "-", "@")) else value


def row(entry):
    at = datetime.fromtimestamp(entry["time_ms"] / 1000, timezone.utc)
    known = {"time": at.strftime("%Y-%m-%d %H:%M:%S"), "block": entry["height"], "dice": " ".join(map(str, entry.get("dice", [])))}
    cells = {**entry, **known, "name": text(entry.get("name", ""))}
    return [cells.get(column, "") for column in COLUMNS]


def last_block():
    """Returns the highest block in the file, whose rows may be in any order."""
    if not os.path.exists(FILE):
        with open(FILE, "w", encoding="utf-8-sig", newline="") as file:
            csv.writer(file).writerow(COLUMNS)
    with open(FILE, encoding="utf-8-sig", newline="") as file:
        lines = csv.DictReader(file)
        if lines.fieldnames != COLUMNS:
            sys.exit(f"{FILE} has different columns; rename it to start a new file")
        return max((int(line["block"]) for line in lines), default=-1)


def append_entries(block, since):
    """Appends the entries after `block`, and returns the newest block and its time."""
    newest, start = (block, since), 0
    while start is not None:
        page = history(since, start)
        new = [entry for entry in page["ledger"]["entries"] if entry["height"] > block]
        with open(FILE, "a", encoding="utf-8", newline="") as file:
            csv.writer(file).writerows(map(row, new))
        if new:
            newest = (new[-1]["height"], new[-1]["time_ms"])
        start = page["next"]
    return newest


newest = append_entries(last_block(), 0)
for line in sys.stdin.buffer:
    event = json.loads(line)
    # A table can return a bet or a bank in a block without transactions.
    if event["type"] in ("finalized", "missed"):
        newest = append_entries(*newest)
