#!/usr/bin/env python3
"""Posts rolls, newly seated players and node alerts to a chat webhook.

[[plugin]]
name = "webhook"
run = ["python3", "/path/to/webhook.py"]
environment = { WEBHOOK_URL = "https://…" }     # for Discord also: WEBHOOK_FIELD = "content"
"""
import http.client
import json
import os
import socket
import sys
import urllib.request

URL, FIELD = os.environ["WEBHOOK_URL"], os.environ.get("WEBHOOK_FIELD", "text")
ALERTS = {
    "halted": "the node has stopped: {reason}",
    "abstains": "this validator is not voting: {reason}",
    "evidence": "validator {validator} provably broke the rules: {what}",
    "left_out": "the network has a new key that was not issued to this node",
}


class Node(http.client.HTTPConnection):
    """A connection to the node's socket in this plugin's directory."""

    def connect(self):
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.connect("api.sock")


def get(path):
    node = Node("localhost")
    node.request("GET", path)
    return json.load(node.getresponse())


def seats():
    tables = [get(f"/v1/tables/{table['id']}") for table in get("/v1/tables") if table["seats"]]
    return {(table["id"], seat["player"]) for table in tables for seat in table.get("seats", [])}


def label(key):
    """Returns a player's label, without the characters that chat services turn into mentions."""
    text = get(f"/v1/labels?keys={key}").get(key, key[:8])
    return text.translate(str.maketrans("@<>", "＠‹›"))


def post(message):
    body = json.dumps({FIELD: message}).encode()
    request = urllib.request.Request(URL, body, {"Content-Type": "application/json", "User-Agent": "bitcraps"})
    try:
        urllib.request.urlopen(request, timeout=10).close()
    except OSError as error:
        print(f"cannot post: {message} ({error})", file=sys.stderr)


known = seats()
for line in sys.stdin:
    event = json.loads(line)
    kind = event["type"]
    if kind == "settled":
        one, other = event["dice"]
        post(f"table {event['table']}, roll {event['round']}: {one}-{other} = {one + other}")
    elif event.get("transactions"):
        now = seats()
        for table, player in sorted(now - known):
            post(f"{label(player)} has sat down at table {table}")
        known = now
    elif kind in ALERTS:
        post(ALERTS[kind].format(**event))
