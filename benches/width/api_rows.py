"""The rows of the API's GET routes. Their cost is the node's alone."""

from actions import events, get, requests
from baselines import JQ, JQ_LINES, NOT_FOUND, PASS, REQUEST, SHA256, TAIL
from bench import Trial
from nodes import Connection
from preparation import payment, tonight
from rows import Reason, Row

READ = REQUEST + JQ
EXECUTION = Reason(10, "Events are not stored: the node executes each block again to get them.")


def read(route: str, path: str | None = None, detail: str = "") -> Row:
    """A read whose cost should follow from the size of its response."""
    return Row(f"GET /v1/{route}{detail}", get(f"/v1/{path or route}"), READ, before=[tonight])


def all_pages(path: str, first: int, reads_chain: bool) -> Row:
    def send(connection: Connection, _: Trial) -> bytes:
        return b"\n".join(connection.pages(path, first))

    baseline = SHA256 + JQ if reads_chain else READ
    return Row(f"GET {path}, all pages", requests(send), baseline, once=True, reads_chain=reads_chain)


def first_line(path: str) -> Row:
    def send(connection: Connection, _: Trial) -> bytes:
        line = connection.open(path).readline()
        connection.close()
        return line

    return Row(f"GET {path.partition('?')[0]}, first line", requests(send, batch=5), READ)


ROWS = [
    Row("GET /v1/health/{probe}", get("/v1/health/live"), NOT_FOUND),
    read("health/{probe}", "health/ready", ", ready"),
    read("accounts/{account}", "accounts/{ben_key}"),
    read("accounts/{account}", "accounts/ben", ", by name"),
    read("activity"),
    read("activity", "activity?after=0", ", from the start"),
    read("changes"),
    read("diagnostics"),
    read("games"),
    read("games/{host}", "games/{host_key}"),
    read("header"),
    read("history"),
    read("history", "history?table={late_table}", ", of the late table"),
    read("history", "history?player=ben&table={long_table}", ", of an early guest"),
    read("key-copies"),
    read("labels", "labels?keys={host_key},{ben_key}"),
    read("openapi.json"),
    read("peers/{peer}/chat", "peers/{ben_key}/chat"),
    read("status"),
    read("supply"),
    read("tables"),
    read("tables/{table}", "tables/{late_table}"),
    read("tables/{table}/chat", "tables/{tonight}/chat"),
    read("tables/{table}/seat", "tables/{late_table}/seat"),
    Row("GET /v1/tables/{table}/odds", get("/v1/tables/{late_table}/odds", batch=1), READ, once=True),
    Row("GET /v1/metrics", get("/v1/metrics"), REQUEST + JQ_LINES),
    first_line("/v1/life"),
    first_line("/v1/events?snapshot=true"),
    Row("GET /v1/blocks, one old page", get("/v1/blocks?from={dana_height}", batch=1), READ, once=True),
    all_pages("/v1/blocks", 1, reads_chain=True),
    all_pages("/v1/history/pages", 0, reads_chain=False),
    Row("GET /v1/events, whole chain", events(lambda _: 0), SHA256 + JQ, EXECUTION, once=True, reads_chain=True),
    Row(
        "GET /v1/tables/{table}/hands, late table",
        get("/v1/tables/{late_table}/hands", batch=1),
        REQUEST + TAIL,
        once=True,
    ),
    Row(
        "GET /v1/tables/{table}/hands, long table",
        get("/v1/tables/{long_table}/hands", batch=1),
        PASS,
        once=True,
        reads_chain=True,
    ),
    Row(
        "GET /v1/tables/{table}/rolls/{round}/receipt, old roll",
        get("/v1/tables/{long_table}/rolls/{long_rolls}/receipt", batch=1),
        REQUEST + TAIL,
        once=True,
    ),
    Row("GET /v1/transactions/{id}", get("/v1/transactions/{id}"), READ, before=[payment]),
]
