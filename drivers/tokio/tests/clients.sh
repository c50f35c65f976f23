#!/usr/bin/env bash
# Generates three clients from the OpenAPI description that a node serves, and plays a roll with each.
#
#   drivers/tokio/tests/clients.sh PROGRAM
#
# Needs Python 3.11, Node.js and Java. Installs the generators in the directory $TOOLS, or else in a
# temporary one.
set -euo pipefail

bitcraps=$(realpath "${1:?usage: clients.sh PROGRAM}")
here=$(realpath "$(dirname "$0")")
tools=${TOOLS:+$(realpath -m "$TOOLS")}
# shellcheck source=api-node.sh
source "$here/api-node.sh"

python3 -m venv "${tools:=$work/tools}/venv"
export PATH=$tools/venv/bin:$tools/node_modules/.bin:$PATH
pip install --quiet --disable-pip-version-check --requirement "$here/clients/requirements.txt"
# TypeScript stays at 5, which openapi-typescript needs.
cp "$here"/clients/package{,-lock}.json "$tools"
(cd "$tools" && npm ci --silent --no-audit --no-fund)

python - <<'PYTHON'
import os, httpx
headers = {"Authorization": "Bearer " + os.environ["token"]}
response = httpx.get(os.environ["url"] + "/v1/openapi.json", headers=headers, timeout=120)
open("openapi.json", "wb").write(response.raise_for_status().content)
PYTHON

# Shows a command's output only if it fails.
quietly() { "$@" >log 2>&1 || { cat log >&2 && return 1; }; }
export PYTHONPATH=$work PYTHONDONTWRITEBYTECODE=1

echo "== openapi-generator-cli"
quietly openapi-generator-cli generate -i openapi.json -g python -o . --package-name generator_api \
    --global-property apiTests=false,modelTests=false,apiDocs=false,modelDocs=false
python "$here/clients/generator.py"

echo "== openapi-python-client"
# It omits what it cannot generate, with a warning. The settings name two media types that it lacks.
quietly openapi-python-client generate --path openapi.json --meta none --output-path httpx_api \
    --config "$here/clients/python-client.yaml" --fail-on-warning
python "$here/clients/python_client.py"

echo "== openapi-typescript"
ln -s "$tools/node_modules" .
cp "$here/clients/typescript.mts" .
quietly openapi-typescript openapi.json --output api.d.mts
tsc --strict --target es2022 --module nodenext --types node typescript.mts
node typescript.mjs
# The receipt has been through JavaScript.
quietly run verify receipt.json
