"""Tells schemathesis of the one form that the API accepts beyond its description."""

import schemathesis
from schemathesis.core.failures import AcceptedNegativeData


@schemathesis.hook
def filter_failure(context, failure, case, response):
    """Every release reads a list as an object's fields in order, and PHP writes `{}` as `[]`."""
    if not isinstance(failure, AcceptedNegativeData):
        return True
    violations = [line for line in failure.message.splitlines() if "violates" in line]
    return not violations or not all(line.endswith("(was object, became array)") for line in violations)
