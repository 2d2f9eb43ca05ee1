"""Transactions that run once for a business key."""

import base64
import hashlib
import json
from collections.abc import Awaitable, Callable
from typing import Any

from .._errors import KeyReused, MalformedValue
from .._values import Data, to_bytes
from .calls import Calls
from .closures import transact
from .run import Run

# The longest TTL. A receipt without a TTL would get the keyspace's default, and its work could run again.
_RECEIPT_SECONDS = 36_525 * 86_400


async def once(
    calls: Calls, key: Data, request: object, work: Callable[[Run], Awaitable[object]], expires_in: float | None
) -> Any:
    """Runs `work` and stores a receipt, unless `key` has a receipt. Returns the result in the receipt."""
    # The digest is that of Swift's JSONEncoder, which escapes slashes and spells floats otherwise.
    text = json.dumps(request, sort_keys=True, ensure_ascii=False, separators=(",", ":"))
    json.loads(text, parse_float=_refuse_float, parse_constant=_refuse_float)
    digest = base64.b64encode(hashlib.sha256(text.replace("/", "\\/").encode()).digest()).decode()

    async def run_once(run: Run) -> Any:
        (stored,) = await run.get_many([key])
        if stored:
            receipt = stored.value
        else:
            result = await work(run)
            receipt = json.dumps({"request": digest, "result": result}, allow_nan=False, ensure_ascii=False).encode()
            run.put(key, receipt, _RECEIPT_SECONDS if expires_in is None else expires_in)
        try:
            fields = json.loads(receipt)
            first, result = fields["request"], fields["result"]
        except (ValueError, TypeError, KeyError):
            raise MalformedValue(f"the value of {key!r} is no receipt") from None
        if first != digest:
            raise KeyReused(f"another request has run under the key {key!r}", failed_key=to_bytes(key))
        return result

    return await transact(calls, run_once)


def _refuse_float(text: str) -> None:
    raise TypeError(f"the request contains the float {text}: give an integer or a string")
