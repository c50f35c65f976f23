# shellcheck shell=bash
# Sourced by the tests of the OpenAPI description, with `$bitcraps` set to the program.
#
# Enters a temporary directory, and starts the only validator of a new network, which listens only on
# a loopback port. Sets `$url` and `$token` for its API, and defines `run` for its commands.
work=$(mktemp -d)
node=
trap 'if [ -n "$node" ]; then kill "$node" && wait "$node" || true; fi; rm -rf "$work"' EXIT
cd "$work" || exit
export no_proxy=127.0.0.1${no_proxy:+,$no_proxy}

run() { "${bitcraps:?}" --data-dir data "$@"; }
run network new --private --validator "$(run key card)" >/dev/null
mkfifo output
"$bitcraps" --data-dir data --json --log warn node --listen off --lan off --api 127.0.0.1:0 >output &
node=$!
exec 3<output
read -r -t 300 ready <&3
url=http://$(python3 -c 'import json, sys; print(json.loads(sys.argv[1])["api"])' "$ready")
token=$(cat data/api.token)
export url token
