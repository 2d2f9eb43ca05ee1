"""Dataclasses, decimals and the other types of Python as JSON, and in the receipts of `once`."""

import asyncio
import base64
import enum
import hashlib
import json
import unittest
from collections.abc import Iterable
from dataclasses import dataclass, field, make_dataclass
from datetime import UTC, datetime
from decimal import Decimal
from typing import Literal, NewType
from unittest import mock
from uuid import UUID

from commands import PATIENCE
from harness import OneNodeTest
from python_library import tenon

Account = NewType("Account", str)


class Side(enum.Enum):
    DEBIT = "DEBIT"


@dataclass(frozen=True)
class Leg:
    side: Side | None
    amount: Decimal | None


@dataclass
class Payment:
    id: UUID
    at: datetime
    legs: list[Leg]
    fees: dict[int, "Leg"]
    note: str | None = None
    tries: int = 2


@dataclass
class Newer:
    owner: Account
    limit: int | None = 5
    tags: tuple[Literal["gold"], ...] = field(default_factory=tuple)

    def __post_init__(self) -> None:
        if not self.owner:
            raise ValueError("no owner")


@dataclass
class Deposit:
    amount: int


@dataclass
class Withdrawal:
    amount: int


@dataclass
class Cheque(Deposit):
    number: int


@dataclass
class Debit:
    side: Literal[Side.DEBIT]
    booked: int = field(init=False, default=0)


def boxed(kind: object, value: object) -> object:
    return make_dataclass("Box", [("content", kind)])(value)


LEG = Leg(Side.DEBIT, Decimal("0.10"))
ID = UUID("e621e1f8-c36c-495a-93fc-0c247a3e6e5f")
PAYMENT = Payment(ID, datetime(1970, 1, 1, tzinfo=UTC), [LEG], {9: LEG, 10: Leg(None, None)})
# java/tenon/JsonTest.java has the same payment.
PAYMENT_OF_JAVA = (
    '{"at":"1970-01-01T00:00:00.000Z","fees":{"10":{},"9":{"amount":0.10,"side":"DEBIT"}},'
    '"id":"E621E1F8-C36C-495A-93FC-0C247A3E6E5F","legs":[{"amount":0.10,"side":"DEBIT"}],"tries":2}'
)


def digest(text: str) -> str:
    return base64.b64encode(hashlib.sha256(text.encode()).digest()).decode()


class Values(unittest.TestCase):
    def test_values_come_back_exactly(self) -> None:
        long = "-1234567890123456789012345678901234567890.1230"
        for value, kind, text in [
            (Decimal(long), Decimal, long),
            (Decimal("1E-8"), Decimal, "0.00000001"),
            ([Decimal("0.1"), 7], object, "[0.1,7]"),
            ((0.1, b"\xff", True), tuple[float, bytes, bool], r'[0.1,"\/w==",true]'),
            (Newer(Account("é"), None, ("gold",)), Newer | None, '{"limit":null,"owner":"é","tags":["gold"]}'),
        ]:
            self.assertEqual(tenon.to_json(value).decode(), text)
            self.assertEqual(repr(tenon.from_json(text, kind)), repr(value))

    def test_the_forms_of_other_writers_are_read(self) -> None:
        self.assertEqual(tenon.Item(b"", PAYMENT_OF_JAVA.encode(), 1).decoded(Payment), PAYMENT)
        self.assertEqual(tenon.from_json('{"owner":"a","later":1}', Newer), Newer(Account("a"), 5))
        for text in "60.25", '"2001-01-01T08:01:00.25+08:00"':
            self.assertEqual(tenon.from_json(text, datetime), datetime(2001, 1, 1, 0, 1, 0, 250_000, UTC))

    def test_an_instant_is_written_as_its_nearest_millisecond(self) -> None:
        for given, written in [
            ("2026-12-31T23:59:59.9995Z", "2027-01-01T00:00:00.000Z"),
            ("2027-01-01T07:59:59.9994+08:00", "2026-12-31T23:59:59.999Z"),
            ("1969-12-31T23:59:59.9995Z", "1969-12-31T23:59:59.999Z"),
        ]:
            self.assertEqual(json.loads(tenon.to_json(datetime.fromisoformat(given))), written)

    def test_json_that_does_not_fit_is_malformed(self) -> None:
        for text, kind, words in [
            ('{"amount":"secret"}', Leg, "Leg.amount is no Decimal"),
            ('{"side":"secret"}', Leg, "Leg.side is no valid Side"),
            ("{}", Newer, "Newer.owner is missing"),
            ('{"owner":""}', Newer, "no valid Newer"),
            ('{"owner":"a","tags":["secret"]}', Newer, r"Newer.tags\[0\] is none of"),
            ("[1,1.5]", list[int], r"\[1\] is no valid int"),
            ('{"1":1,"01":2}', dict[int, int], "two keys"),
            ("1800000000000", datetime, "no valid datetime"),
            ("true", int, "no int"),
            ("[1]", tuple[int, int], "1 items, not 2"),
            ("1e400", float, "no valid float"),
            ('"2027-01-01T00:00:00"', datetime, "no valid datetime"),
            ("1e999999999", int, "limits"),
            ("NaN", object, "not JSON"),
            ("[" * 100_000, object, "limits"),
        ]:
            with self.subTest(text[:40]), self.assertRaisesRegex(tenon.MalformedValue, words) as caught:
                tenon.from_json(text, kind)
            self.assertNotIn("secret", str(caught.exception))

    def test_a_simple_dataclass_is_read_back_only_if_a_value_has_another_type(self) -> None:
        simple = make_dataclass("Simple", [("payer", str), ("cents", int)])
        with mock.patch("tenon._json.faithful.from_json", side_effect=AssertionError):
            self.assertEqual(tenon.to_json(simple("a/b", 5)), rb'{"cents":5,"payer":"a\/b"}')
        for cents in "5", True, None:
            self.assertRaises(TypeError, tenon.to_json, simple("a", cents))

    def test_values_without_json_are_refused(self) -> None:
        circle = []
        circle.append({"circle": circle})
        for value in Decimal("NaN"), Decimal("1e999999999"), float("inf"), PAYMENT.at.replace(tzinfo=None), circle:
            self.assertRaises(ValueError, tenon.to_json, value)
        for value in {1}, Leg, {(1,): 1}, {1: 1, "1": 1}:
            self.assertRaises(TypeError, tenon.to_json, value)

    def test_a_field_that_would_not_come_back_is_refused(self) -> None:
        for kind, value in [
            (Deposit | Withdrawal, Withdrawal(5)),
            (dict[int, list[Deposit]], {10: [], 9: [Cheque(5, 1)]}),
            (float | Decimal, Decimal("0.1")),
            (datetime | int, 5),
            (bytes | str, "text"),
            (Decimal, "1.50"),
            (Iterable[int], [1]),
            ("Undefined", 1),
        ]:
            with self.subTest(kind), self.assertRaisesRegex(TypeError, "Box"):
                tenon.to_json([boxed(kind, value)])

    def test_a_field_can_have_a_wider_type_than_its_value(self) -> None:
        for kind, value in [
            (Debit | Deposit, Deposit(5)),
            (object, [PAYMENT, 0.1]),
            (dict[str, object], {"id": ID, "leg": LEG}),
            (dict[int, list[Decimal]], {9: (1, 0.1), 10: []}),
            (datetime, datetime(2027, 1, 1, microsecond=1, tzinfo=UTC)),
        ]:
            with self.subTest(kind):
                self.assertEqual(tenon.to_json(boxed(kind, value)), tenon.to_json({"content": value}))

    def test_a_field_outside_the_constructor_comes_back(self) -> None:
        debit = Debit(Side.DEBIT)
        debit.booked = 7
        self.assertEqual(tenon.from_json(tenon.to_json(debit), Debit).booked, 7)
        self.assertEqual(tenon.from_json('{"side":"DEBIT"}', Debit).booked, 0)


class Receipts(OneNodeTest):
    def setUp(self) -> None:
        self.settings = {"endpoints": [self.cluster.origins["n1"]], "token": self.cluster.admin, "timeout": PATIENCE}
        self.keys = self.enterContext(tenon.Client(**self.settings)).keyspace("default")
        self.key = self.id()

    def test_a_request_has_the_form_of_swift(self) -> None:
        long = "1234567890123456789012345678901234567.5"
        numbers = [Decimal(text) for text in ("30.50", "100.00", "1E+2", "-0.0", f"{long}0")]
        for request, text in [
            (PAYMENT, PAYMENT_OF_JAVA.replace("0.10", "0.1")),
            (numbers, f"[30.5,100,100,0,{long}]"),
            ({"to/": None}, r'{"to\/":null}'),
        ]:
            self.keys.once((self.key, text), request, lambda _: None)
            self.assertEqual(json.loads(self.keys.get((self.key, text)).value)["request"], digest(text))
        self.assertRaisesRegex(TypeError, "float", self.keys.once, self.key, [Leg(None, 0.5)], lambda _: None)

    def test_a_receipt_of_an_earlier_release_still_matches(self) -> None:
        self.keys.put(self.key, json.dumps({"request": digest('{"9":"a\\/","10":null}'), "result": {"fee": 0.1}}))
        self.assertEqual(repr(self.keys.once(self.key, {10: None, 9: "a/"}, self.fail)), "{'fee': 0.1}")
        for other in {10: None}, LEG:
            self.assertRaises(tenon.KeyReused, self.keys.once, self.key, other, self.fail)

    def test_both_clients_return_the_type_of_a_result(self) -> None:
        async def repeat() -> Payment:
            async with tenon.AsyncClient(**self.settings) as client:
                return await client.keyspace("default").once(self.key, LEG, self.fail, returns=Payment)

        for result in self.keys.once(self.key, LEG, lambda _: PAYMENT, returns=Payment), asyncio.run(repeat()):
            self.assertEqual(result, PAYMENT)
            self.assertEqual(str(result.legs[0].amount), "0.10")

    def test_a_result_that_would_not_come_back_is_not_committed(self) -> None:
        self.assertRaisesRegex(TypeError, "`returns`", self.keys.once, self.key, 1, lambda _: [Decimal("0.1")])
        self.assertRaises(tenon.MalformedValue, self.keys.once, self.key, 1, lambda _: "text", returns=Leg)
        self.assertRaises(TypeError, self.keys.once, self.key, 1, lambda _: Withdrawal(5), returns=Deposit | Withdrawal)
        self.assertIsNone(self.keys.get(self.key))

    def test_two_keys_of_a_result_are_not_merged(self) -> None:
        self.assertRaisesRegex(TypeError, "two keys", self.keys.once, self.key, 1, lambda _: {1: "a", "1": "b"})

    def test_a_withdrawal_does_not_repeat_a_deposit(self) -> None:
        self.keys.once(self.key, boxed(Deposit | Withdrawal, Deposit(5)), lambda _: None)
        self.assertRaises(TypeError, self.keys.once, self.key, boxed(Deposit | Withdrawal, Withdrawal(5)), self.fail)

    def test_a_repetition_without_a_type_does_not_round_a_decimal(self) -> None:
        self.keys.once(self.key, 1, lambda _: Decimal("12345678901234567.89"), returns=Decimal)
        self.assertRaisesRegex(tenon.MalformedValue, "`returns`", self.keys.once, self.key, 1, self.fail)
