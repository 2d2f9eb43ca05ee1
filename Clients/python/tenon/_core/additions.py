"""Tells the two reasons for which the cluster refuses an addition."""

import re

from .._errors import ConditionFailed, MalformedValue
from .._values import INT_MAX, INT_MIN, Item, Json, described

_NUMBER = re.compile(rb"[+-]?[0-9]{1,19}|[0-9]{20}")


def added(key: bytes, item: Item | None, step: Json) -> Item | ConditionFailed | MalformedValue:
    """Returns the result of an addition, or the error with which the cluster refuses it."""
    value = item.value if item else b"0"
    if not (_NUMBER.fullmatch(value) and INT_MIN <= int(value) <= INT_MAX):
        return no_number(key)
    total = int(value) + step["amount"]
    fits = step.get("min", INT_MIN) <= total <= step.get("max", INT_MAX)
    return Item(key, b"%d" % total, 0) if fits else out_of_bounds(key, item)


def out_of_bounds(key: bytes, current: Item | None) -> ConditionFailed:
    """Returns the error of a failed bound."""
    return ConditionFailed(f"the sum of {described(key)} would leave its bounds", failed_key=key, current=current)


def no_number(key: bytes) -> MalformedValue:
    """Returns the error of an addition to a value such as 100.50. It has no `failed_key`, unlike too little money."""
    problem = f"cannot add to {described(key)}, because its value is no whole number of 64 bits"
    return MalformedValue(f"{problem}: store money in whole minor units, such as cents")
