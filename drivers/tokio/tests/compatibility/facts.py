"""Selects and compares facts: JSON values that every later version must read from the same data."""

STATUS_KEYS = (
    "address",
    "peer",
    "network",
    "name",
    "validator",
    "validators",
    "quorum",
    "tolerated_faults",
    "epoch",
    "height",
    "block",
    "state_root",
    "time_ms",
    "snapshot",
    "insecure_dealer",
    "dice_threshold",
    "light",
)
# Keys of human-readable messages, which may change.
MESSAGE_KEYS = "explanation", "state", "what", "trust", "objection", "reason"


def only(view, *keys):
    return {key: view[key] for key in keys}


def without(view, *keys):
    """Removes these keys at any depth."""
    if isinstance(view, dict):
        return {key: without(value, *keys) for key, value in view.items() if key not in keys}
    return [without(value, *keys) for value in view] if isinstance(view, list) else view


def differences(old, new, at=""):
    """Yields the values that changed or were removed. New keys are allowed."""
    if isinstance(old, dict) and isinstance(new, dict):
        for key, value in old.items():
            if key not in new:
                yield f"{at}.{key}: is gone"
            else:
                yield from differences(value, new[key], f"{at}.{key}")
    elif isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        for index, (value, now) in enumerate(zip(old, new)):
            yield from differences(value, now, f"{at}[{index}]")
    elif old != new:
        yield f"{at}: was {str(old)[:100]}, and is {str(new)[:100]}"


def count(fact):
    """Counts the scalar values in a fact."""
    if isinstance(fact, (dict, list)):
        return sum(map(count, fact.values() if isinstance(fact, dict) else fact))
    return 1
