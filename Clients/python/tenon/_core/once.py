"""Transactions that run once for a business key."""

import base64
import hashlib
import json
from collections.abc import Awaitable, Callable
from decimal import Decimal
from typing import Any, NoReturn

from .._errors import KeyReused, MalformedValue
from .._json.faithful import request_json, require_same, to_json
from .._json.reader import converted, parsed
from .._values import Data, to_bytes
from .calls import Calls
from .closures import transact
from .run import Run

# The longest TTL. A receipt without a TTL would get the keyspace's default, and its work could run again.
_RECEIPT_SECONDS = 36_525 * 86_400


async def once(
    calls: Calls,
    key: Data,
    request: object,
    work: Callable[[Run], Awaitable[object]],
    expires_in: float | None,
    returns: object,
) -> Any:
    """Runs `work` and stores a receipt, unless `key` has a receipt. Returns the result in the receipt.

    The first call also reads its result from the receipt, so it returns the same as each repetition.
    """
    digest = _digest(request_json(request))

    async def run_once(run: Run) -> Any:
        (stored,) = await run.get_many([key])
        if stored:
            return result_in(stored.value)
        result = await work(run)
        fields = {"request": digest, "result": result}
        receipt = _plain_json(fields) if returns is None else to_json(fields)
        run.put(key, receipt, _RECEIPT_SECONDS if expires_in is None else expires_in)
        read = result_in(receipt)
        if returns is not None:
            require_same(result, read, "the result")
        return read

    def result_in(receipt: bytes) -> Any:
        try:
            fields = parsed(receipt)
            first = fields["request"]
        except (TypeError, KeyError, MalformedValue):
            raise MalformedValue(f"the value of {key!r} is no receipt") from None
        if first != digest and not _is_older_digest(first, request):
            raise KeyReused(f"another request has run under the key {key!r}", failed_key=to_bytes(key))
        if "result" not in fields:
            raise MalformedValue(f"the receipt of {key!r} has no result")
        if returns is None:
            return json.loads(receipt, parse_float=_exact_float)["result"]
        return converted(fields["result"], returns)

    return await transact(calls, run_once)


def _digest(text: bytes) -> str:
    return base64.b64encode(hashlib.sha256(text).digest()).decode()


def _is_older_digest(digest: object, request: object) -> bool:
    """Earlier releases sort the integer keys of a dict by their values, and not by their text."""
    try:
        text = json.dumps(request, sort_keys=True, ensure_ascii=False, separators=(",", ":"))
    except TypeError:
        return False
    return digest == _digest(text.replace("/", "\\/").encode())


def _plain_json(fields: dict[str, object]) -> bytes:
    """Takes only the types that come back without a type: a Decimal would come back as a float."""
    text = json.dumps(fields, allow_nan=False, ensure_ascii=False, default=_refuse)
    json.loads(text, object_pairs_hook=_require_distinct)
    return text.encode()


def _require_distinct(members: list[tuple[str, object]]) -> None:
    if len(dict(members)) != len(members):
        raise TypeError("two keys of a dict in the result have the same text")


def _exact_float(text: str) -> float:
    if Decimal(repr(float(text))) != Decimal(text):
        raise MalformedValue("a float would round a number of the receipt: name the type of the result with `returns`")
    return float(text)


def _refuse(value: object) -> NoReturn:
    raise TypeError(f"the result contains a {type(value).__name__}: name the type of the result with `returns`")
