"""Adjusts the requests that schemathesis generates."""

import schemathesis


@schemathesis.hook
def before_call(context, case, kwargs):
    """Raises valid timeouts that are too short for a commit. So each 5xx status is a violation."""
    for part in case.query, case.body:
        if isinstance(part, dict) and str(part.get("timeoutMs")).removesuffix(".0").isdecimal():
            if 1 <= float(part["timeoutMs"]) < 60_000:
                part["timeoutMs"] = type(part["timeoutMs"])(60_000)
