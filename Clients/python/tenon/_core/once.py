"""Transactions that run once for a business key. The node writes and compares the receipts."""

import json
from collections.abc import Awaitable, Callable
from decimal import Decimal
from typing import Any, NoReturn

from .._errors import ConditionFailed, MalformedValue
from .._json.faithful import request_json, require_same, to_json
from .._json.reader import from_json
from .._values import Data, Json, bytes_in, described, has_bytes, lifetime_json, to_base64, to_bytes
from .calls import Calls
from .closures import transact
from .run import Run


class Once:
    """One call of `once`. The first call also reads its result from JSON, so it returns the same as a repetition."""

    def __init__(self, calls: Calls, key: Data, request: object, expires_in: float | None, returns: object) -> None:
        self._calls = Calls(calls.sender, calls.keyspace, calls.timeout, calls.end())
        self._key = to_bytes(key)
        self._question = {"op": "receipt", "key64": to_base64(self._key), "request64": to_base64(request_json(request))}
        self._step = self._question | lifetime_json(expires_in)
        self._returns = returns
        self._is_committing = False

    async def run(self, work: Callable[[Run], Awaitable[object]], keeps_decline: bool) -> Any:
        """Runs `work` and stores a receipt, unless the key has a receipt. Returns the result in the receipt."""
        try:
            return await transact(self._calls, lambda run: self._attempt(run, work))
        except ConditionFailed as decline:
            # Only a bound of the commit is a decline. The function can raise the same class.
            if not (keeps_decline and self._is_committing and decline.failed_key is not None):
                raise
            if (earlier := await self._store_decline(decline.failed_key)) is None:
                raise
        return self._outcome(earlier)

    async def _attempt(self, run: Run, work: Callable[[Run], Awaitable[object]]) -> Any:
        self._is_committing = False
        # A repetition must not run the function. Most keys are unused, and a get is the cheapest way to learn this.
        if await self._calls.get(self._key) and (receipt := await self._receipt()):
            return self._outcome(receipt)
        run.note_absent(self._key)
        result = await work(run)
        text, read = self._round_trip(result)
        run.write_receipt(self._step | {"result64": to_base64(text)})
        self._is_committing = True
        return read

    def _round_trip(self, result: object) -> tuple[bytes, Any]:
        """Returns the JSON of a result, and the value that a repetition reads from it."""
        if self._returns is None:
            return (b"null", None) if result is None else (text := _plain_json(result), self._result_in(text))
        read = self._result_in(text := to_json(result))
        require_same(result, read, "the result")
        return text, read

    async def _receipt(self) -> Json | None:
        answer = await self._calls.run(self._question, near=self._key)
        return answer if answer["found"] else None

    async def _store_decline(self, failed_key: bytes) -> Json | None:
        """Returns the receipt of another call, if that has come first."""
        operation = {"op": "txn", "then": [self._step | {"declined64": to_base64(failed_key)}]}
        while not (await self._calls.run(operation, near=self._key, is_write=True))["succeeded"]:
            if receipt := await self._receipt():
                return receipt
        return None

    def _outcome(self, receipt: Json) -> Any:
        if has_bytes(receipt, "declined"):
            failed_key = bytes_in(receipt, "declined")
            problem = f"the sum of {described(failed_key)} would have left its bounds"
            raise ConditionFailed(f"{described(self._key)} remembers that {problem}", failed_key=failed_key)
        if not has_bytes(receipt, "result"):
            raise MalformedValue("the receipt has no result", failed_key=self._key)
        return self._result_in(bytes_in(receipt, "result"))

    def _result_in(self, text: bytes) -> Any:
        return _decode(text.decode()) if self._returns is None else from_json(text, self._returns)


def _plain_json(result: object) -> bytes:
    """Takes only the types that come back without a type: a Decimal would come back as a float."""
    text = _encode(result)
    if "{" in text:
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


_encode = json.JSONEncoder(allow_nan=False, ensure_ascii=False, default=_refuse).encode
_decode = json.JSONDecoder(parse_float=_exact_float).decode
