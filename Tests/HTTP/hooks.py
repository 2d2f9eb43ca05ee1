"""Adjusts the requests that schemathesis generates."""

import schemathesis


@schemathesis.hook
def before_call(context, case, kwargs):
    """Raises valid timeouts that are too short for a commit. So each 5xx status is a violation."""
    for part in case.query, case.body:
        if isinstance(part, dict) and str(part.get("timeoutMs")).removesuffix(".0").isdecimal():
            if 1 <= float(part["timeoutMs"]) < 60_000:
                part["timeoutMs"] = type(part["timeoutMs"])(60_000)
    # Nobody releases the generated locks, so a valid wait would last its whole time.
    wait = str(case.query.get("waitMs")).removesuffix(".0") if isinstance(case.query, dict) else ""
    if wait.isdecimal() and 10 < int(wait) <= 300_000:
        case.query["waitMs"] = type(case.query["waitMs"])(10)
