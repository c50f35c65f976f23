#!/usr/bin/env bash
# Tests a real node against the OpenAPI description that it serves, with schemathesis.
#
#   drivers/tokio/tests/openapi.sh PROGRAM [OPTION…]     the options go to `schemathesis run`
#
# Installs schemathesis in the virtual environment $VENV, or else in a temporary one.
set -euo pipefail

bitcraps=$(realpath "${1:?usage: openapi.sh PROGRAM [OPTION…]}")
shift
here=$(realpath "$(dirname "$0")")
venv=${VENV:+$(realpath -m "$VENV")}
# Schemathesis writes its cache to the current directory, which this makes a temporary one.
# shellcheck source=api-node.sh
source "$here/api-node.sh"

python3 -m venv "${venv:=$work/venv}"
bin=$venv/bin
"$bin/pip" install --quiet --disable-pip-version-check schemathesis==4.32.5

# A table with a bet and a message, so that responses have something to validate.
run table open kitchen 20000 --betting-time 0
run sit 1
run bet 1 pass 10
run chat 1 hello

# Validates what schemathesis does not reach: a settled roll, and the first lines of endless streams.
"$bin/python" - "$url" "Bearer $token" <<'PYTHON'
import itertools, json, sys
import jsonschema_rs, requests

session = requests.Session()
session.headers["Authorization"] = sys.argv[2]
api = session.get(sys.argv[1] + "/v1/openapi.json", timeout=120).json()

# The examples must be valid by the schemas beside them.
for path, methods in api["paths"].items():
    for operation in methods.values():
        for body in (operation.get("requestBody", {}), *operation["responses"].values()):
            for content in body.get("content", {}).values():
                if "example" in content:
                    schema = {**content["schema"], "components": api["components"]}
                    jsonschema_rs.validate(schema, content["example"])

def check(path, query="", body=None, lines=1, **parameters):
    method, url = "post" if body else "get", sys.argv[1] + path.format(**parameters) + query
    response = session.request(method, url, json=body, stream=True, timeout=120)
    assert response.status_code == 200, (url, response.text)
    content = api["paths"][path][method]["responses"]["200"]["content"]
    schema = {**content[response.headers["Content-Type"]]["schema"], "components": api["components"]}
    values = [json.loads(line) for line in itertools.islice(response.iter_lines(), lines)]
    assert len(values) == lines, f"{url} ended early"
    for value in values:
        jsonschema_rs.validate(schema, value)
    return values[0]

roll = {"operation": {"type": "roll", "table": 1, "round": 1}, "wait": True}
check("/v1/transactions/{id}", id=check("/v1/transactions", body=roll)["id"])
field = {"type": "bet", "table": 1, "round": 2, "bet": "field", "amount": 10}
check("/v1/transactions", body={"operation": field, "wait": True})
check("/v1/tables/{table}/rolls/{round}/receipt", table=1, round=1)
check("/v1/life")
check("/v1/events", "?snapshot", lines=3)
check("/v1/events", "?after=0", lines=8)
PYTHON

export SCHEMATHESIS_HOOKS=$here/openapi_hooks.py PYTHONDONTWRITEBYTECODE=1
# Reads come first, because generated transactions may close the table.
for method in GET POST; do
    "$bin/schemathesis" --config-file "$here/schemathesis.toml" run "$url/v1/openapi.json" \
        --header "Authorization: Bearer $token" \
        --include-method "$method" --exclude-operation-id-regex '^stream' "$@"
done
run health live
