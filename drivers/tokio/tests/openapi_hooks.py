"""Tells schemathesis what the API's description cannot express."""

import schemathesis
from schemathesis.core.failures import AcceptedNegativeData


@schemathesis.hook
def filter_failure(context, failure, case, response):
    """Every release reads a list as an object's fields in order, and PHP writes `{}` as `[]`."""
    if not isinstance(failure, AcceptedNegativeData):
        return True
    violations = [line for line in failure.message.splitlines() if "violates" in line]
    return not violations or not all(line.endswith("(was object, became array)") for line in violations)


@schemathesis.hook
def before_call(context, case, kwargs):
    """A read would wait 20 seconds for a block that does not exist."""
    height = str(case.query.get("min_height")) if isinstance(case.query, dict) else ""
    if height.isascii() and height.isdigit() and 1 < int(height) < 2**64:
        case.query["min_height"] = 1
