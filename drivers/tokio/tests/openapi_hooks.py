"""Tells schemathesis what the API's description cannot express."""

import re

import schemathesis
from schemathesis.core.failures import AcceptedNegativeData
from schemathesis.openapi.checks import RejectedPositiveData


@schemathesis.hook
def filter_failure(context, failure, case, response):
    """Allows the differences between the schema and what released nodes accept."""
    if isinstance(failure, RejectedPositiveData):
        # JSON Schema counts 5.0 as an integer.
        return not re.search(r"invalid type: floating point `\d+\.0`, expected ", response.text)
    if not isinstance(failure, AcceptedNegativeData):
        return True
    # An invalid value of these two is logged and ignored, because nodes before 0.7.0 accept it.
    if re.search(r"Invalid component: parameters? (`(min_height|fresh)`,? )+in query", failure.message):
        return False
    # Every release reads a list as an object's fields in order, and PHP writes `{}` as `[]`.
    violations = [line for line in failure.message.splitlines() if "violates" in line]
    return not violations or not all(line.endswith("(was object, became array)") for line in violations)


@schemathesis.hook
def before_call(context, case, kwargs):
    """A read would wait 20 seconds for a block that does not exist."""
    height = str(case.query.get("min_height")) if isinstance(case.query, dict) else ""
    if height.isascii() and height.isdigit() and 1 < int(height) < 2**64:
        case.query["min_height"] = 1
