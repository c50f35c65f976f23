"""Collects the keys and types of JSON values, and compares them with those of a release."""

import re

# Maps whose keys are data, such as bets or players.
KEYS_ARE_DATA = {"up", "players", "events", "names", "labels", "results"}
# Nullable keys, even if a tour rarely sees them null.
MAY_BE_NULL = {
    "validator",
    "snapshot",
    "version",
    "round_trip_us",
    "abstains",
    "halted",
    "private",
    "relay",
    "point",
    "shooter",
    "window_ends_ms",
    "deadline_ms",
    "next",
    "newest_block",
    "damage",
    "aside",
    "listen",
    "api",
    "network_key",
    "from_ms",
    "to_ms",
    "resident_bytes_per_node",
    "binary_bytes",
    "final_to_dice",
    "web",
    "leaving",
    "preparing",
    "since_ms",
    "reason",
    "unread_since_ms",
    "left",
    "cannot_roll",
    "betting_left_ms",
    "house_throws_in_ms",
    "last_roll",
    "bytes_per_block",
    "last_night",
}
# Optional keys, even if a tour rarely sees them absent.
MAY_BE_MISSING = r"(checks\[\]\.(since_ms|next)|\.ended_ms|\.cannot_roll_cause|cause\.value|\.\*)$"


class Shapes:
    """The union of the JSON types seen at each path, such as `bitcraps status .peers[].path`."""

    def __init__(self, lines=()):
        self.types, self.keys = {}, {}
        for line in lines:
            path, _, types = line.rpartition(" ")
            self.types[path] = set(types.split("|"))

    def add(self, name, value):
        """Records a value's keys and types."""
        self._add(f"{name} ", value)

    def _add(self, path, value):
        kind = {
            dict: "object",
            list: "list",
            str: "text",
            bool: "bool",
            int: "int",
            float: "float",
            type(None): "null",
        }[type(value)]
        first = path not in self.types
        types = self.types.setdefault(path, set())
        if isinstance(value, dict):
            if path.rpartition(".")[2] in KEYS_ARE_DATA:
                value = {"*": next(iter(value.values()))} if value else {}
            known = self.keys.setdefault(path, set())
            for name in known - value.keys():
                self.types[f"{path}.{name}"].add("missing")
            known.update(value)
            for name, inner in value.items():
                fresh = f"{path}.{name}" not in self.types
                self._add(f"{path}.{name}", inner)
                if fresh and not first and "object" in types:
                    self.types[f"{path}.{name}"].add("missing")
        elif isinstance(value, list):
            for inner in value:
                self._add(f"{path}[]", inner)
        types.add(kind)

    def keep_variants(self, earlier):
        """Adds the optional keys, and the nulls, that an earlier recording has seen and these responses have not."""
        gone = {line.partition(": ")[0] for line in earlier.lost(self, has_all_responses=True)}
        for path, types in earlier.types.items():
            if path in self.types:
                self.types[path] |= types & {"null", "missing"}
            elif not any(path == root or path.startswith((f"{root}.", f"{root}[", f"{root} ")) for root in gone):
                self.types[path] = types

    def lines(self):
        may = {path: {"null"} if path.rpartition(".")[2] in MAY_BE_NULL else set() for path in self.types}
        for path in filter(re.compile(MAY_BE_MISSING).search, may):
            may[path].add("missing")
        return sorted(f"{path} {'|'.join(sorted(types | may[path]))}" for path, types in self.types.items())

    def lost(self, new, has_all_responses):
        """Returns the removed keys and changed types."""
        lost = []
        for path, types in sorted(self.types.items()):
            parent = re.sub(r"(\.[^.\[]+|\[\])$", "", path)
            if path not in new.types:
                if parent == path and has_all_responses:
                    lost.append(f"{path.strip()}: no response was seen")
                elif path.endswith("[]") or "missing" in types or "object" not in new.types.get(parent, ()):
                    # An empty list, or an optional key.
                    continue
                else:
                    lost.append(f"{path}: is gone")
                continue
            new_types = new.types[path] - types - ({"int"} if "float" in types else set())
            if new_types and types - {"null", "missing"}:
                lost.append(f"{path}: was {'|'.join(sorted(types))}, and is {'|'.join(sorted(new.types[path]))}")
        return lost
