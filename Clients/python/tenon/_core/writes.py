"""The writes outside transactions."""

from .._errors import Invalid, MalformedValue
from .._values import (
    Condition,
    Data,
    Json,
    Range,
    addition_json,
    condition_json,
    range_json,
    require_range,
    step_json,
    to_base64,
    to_bytes,
)
from .additions import no_number
from .calls import Calls


async def put(calls: Calls, key: Data, value: Data, when: Condition | None, expires_in: float | None) -> int:
    """Returns the version of the value."""
    key = to_bytes(key)
    if when is None and expires_in is None:
        return await calls.put(key, to_bytes(value))
    answer = await _write(calls, key, step_json("put", key, expires_in, value64=to_base64(value)), when)
    return int(answer["version"])


async def delete(calls: Calls, key: Data, when: Condition | None) -> bool:
    """Returns whether the key had a value."""
    key = to_bytes(key)
    answer = await _write(calls, key, step_json("delete", key), when)
    return bool(answer["found"])


async def add(
    calls: Calls, key: Data, amount: int, bounds: tuple[int, int], expires_in: float | None, keep_expiry: bool
) -> int:
    """Returns the sum."""
    key = to_bytes(key)
    try:
        answer = await _write(calls, key, addition_json(key, amount, bounds, expires_in, keep_expiry))
    except MalformedValue as refusal:
        error = no_number(key)
        error.outcome = refusal.outcome
        raise error from None
    return int(answer["value"])


async def delete_range(calls: Calls, keys: Range, open_ended: bool) -> bool:
    """Returns whether the deletion was atomic."""
    require_range(keys)
    is_open = not keys.start or keys.end is None
    if is_open and not open_ended:
        raise Invalid("the range has no start or no end: to delete all these keys, pass open_ended=True")
    operation = {"op": "deleteRange"} | range_json(keys) | ({"all": True} if is_open else {})
    return "points" not in await _write(calls, keys.start, operation)


async def _write(calls: Calls, near: bytes, operation: Json, when: Condition | None = None) -> Json:
    condition = {} if when is None else {"if": condition_json(when)}
    return await calls.run(operation | condition, near=near, is_write=True)
