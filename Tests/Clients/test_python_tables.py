"""Tables with dataclasses and dicts, inside and outside transactions."""

import concurrent.futures
import json
import threading
import unittest
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from uuid import UUID

from commands import PATIENCE
from python_library import PythonTest, operations, tenon

NOON = datetime(2030, 1, 1, 12, tzinfo=UTC)


@dataclass(frozen=True)
class Account:
    id: int
    customer: str
    iban: str | None = None


@dataclass(frozen=True)
class Terms:
    due: datetime | None
    rate: float


@dataclass(frozen=True)
class Loan:
    id: UUID
    state: str
    terms: Terms
    amount: Decimal = Decimal("0.10")


def loan(number: int, state: str) -> Loan:
    return Loan(UUID(int=number << 100 | 0xABC), state, Terms(NOON + timedelta(hours=number), number / 2))


class Declarations(unittest.TestCase):
    def test_a_wrong_declaration_fails_at_once(self) -> None:
        loans = tenon.Table("loan", Loan)
        self.assertRaisesRegex(ValueError, "Terms has no field day", loans.index, "due", "terms.day")
        self.assertRaisesRegex(TypeError, "minor units", loans.index, "amount")
        self.assertRaisesRegex(ValueError, "two indexes", loans.index("state").unique, "state")
        self.assertRaises(TypeError, loans.key, 7)


class Tables(PythonTest):
    def setUp(self) -> None:
        super().setUp()
        self.accounts = tenon.Table(self.name, Account).unique("iban").index("customer")

    def insert(self, table, *records: object) -> None:
        self.keys.transaction(lambda tx: tx.insert_into(table, *records))

    def ids(self, *search: object, **options: object) -> list[int]:
        return [account.id for account in self.keys.find(self.accounts, *search, **options)]

    def test_a_transaction_sees_its_own_changes(self) -> None:
        def work(tx) -> list[object]:
            tx.insert_into(self.accounts, Account(3, "alice"))
            tx.put_into(self.accounts, Account(2, "carol"), Account(2, "alice", "DE02"))
            tx.delete_from(self.accounts, 1, 9)
            return [tx.find(self.accounts, "customer", "alice"), tx.get_many_from(self.accounts, [1, 3])]

        self.insert(self.accounts, Account(1, "alice", "DE01"), Account(2, "bob"))
        after = [Account(2, "alice", "DE02"), Account(3, "alice")]
        self.assertEqual(self.keys.transaction(work), [after, [None, after[1]]])
        self.assertEqual([item.decoded(Account) for item in self.keys.scan(self.accounts.records)], after)
        self.assertEqual([self.ids("iban", iban) for iban in ("DE01", "DE02")], [[], [2]])
        self.assertEqual(self.keys.get_from(self.accounts, 2), after[0])

    def test_a_duplicate_is_refused_and_the_function_can_go_on(self) -> None:
        def work(tx) -> None:
            for duplicate in Account(1, "bob"), Account(2, "bob", "DE01"):
                with self.assertRaises(tenon.NotUnique) as caught:
                    tx.insert_into(self.accounts, Account(8, "bob"), duplicate)
                self.assertIn(caught.exception.failed_key, self.accounts.keys)
            tx.insert_into(self.accounts, Account(3, "bob"))

        self.insert(self.accounts, Account(1, "alice", "DE01"))
        self.keys.transaction(work)
        self.assertEqual(self.ids("customer", "bob"), [3])
        self.assertRaises(tenon.NotUnique, self.insert, self.accounts, Account(3, "carol"))

    def test_a_refusal_from_contradictory_reads_runs_the_function_again(self) -> None:
        runs = []

        def open_unless_present(tx) -> None:
            runs.append(tx.get((f"{self.name}/opened",)))
            if len(runs) == 1:
                self.keys.transaction(open_unless_present)
            if runs[0 if len(runs) < 3 else -1] is None:
                tx.put((f"{self.name}/opened",), "yes")
                tx.insert_into(self.accounts, Account(1, "alice"))

        self.keys.transaction(open_unless_present)
        self.assertEqual(len(runs), 3)

    def test_overlapping_inserts_of_one_run_see_each_other(self) -> None:
        proxy, keys = self.observed()
        has_stalled, may_answer = threading.Event(), threading.Event()

        def stall(_: bytes) -> None:
            has_stalled.set()
            may_answer.wait(PATIENCE)

        def work(tx) -> list[type]:
            proxy.fate = stall
            with concurrent.futures.ThreadPoolExecutor(2) as pool:
                first = pool.submit(tx.insert_into, self.accounts, Account(1, "alice", "DE01"))
                has_stalled.wait(PATIENCE)
                second = pool.submit(tx.insert_into, self.accounts, Account(2, "bob", "DE01"))
                threading.Timer(0.2, may_answer.set).start()
            return [type(each.exception()) for each in (first, second)]

        self.assertCountEqual(keys.transaction(work), [type(None), tenon.NotUnique])
        self.assertEqual(len(list(self.keys.scan(self.accounts.records))), 1)

    def test_searches_by_range_have_pages_and_types(self) -> None:
        loans = tenon.Table(self.name, Loan).index("due", "state", "terms.due").index("rate", "terms.rate")
        all_loans = [loan(number, "open" if number % 3 else "paid") for number in range(9)]
        self.insert(loans, *all_loans)
        snapshot = self.keys.snapshot(loans.keys)
        self.assertEqual(self.keys.get_from(loans, all_loans[4].id), all_loans[4])

        def check(scope) -> None:
            early = scope.find(loans, "due", start=("open",), end=("open", NOON + timedelta(hours=5)))
            self.assertEqual(early, [all_loans[number] for number in (1, 2, 4)])
            self.assertEqual(scope.find(loans, "due", "paid", NOON), all_loans[:1])
            first = scope.find(loans, "rate", start=1, end=3.5, limit=3, reverse=True)
            rest = scope.find(loans, "rate", start=1, end=3.5, after=first.next, reverse=True)
            self.assertEqual((first + rest, rest.next), (all_loans[6:1:-1], None))

        check(self.keys)
        self.keys.transaction(check)
        self.keys.transaction(lambda tx: tx.delete_from(loans, *(each.id for each in all_loans)))
        check(snapshot)
        self.assertEqual(self.keys.find(loans, "rate"), [])
        self.assertRaises(tenon.Invalid, self.keys.snapshot(loans.records).find, loans, "rate")

    def test_a_search_without_a_limit_reads_all_pages(self) -> None:
        for start in range(0, 1200, 400):
            self.insert(self.accounts, *(Account(number, "alice") for number in range(start, start + 400)))
        self.assertEqual(self.ids("customer", "alice"), list(range(1200)))

    def test_a_dataclass_keeps_unknown_fields_and_a_dict_does_not(self) -> None:
        plain = tenon.Table(self.name).unique("iban").index("customer")

        def stored() -> object:
            return json.loads(self.keys.get(self.accounts.key(1)).value).get("rating")

        self.insert(plain, {"id": 1, "customer": "alice", "rating": "AA"})
        self.keys.transaction(lambda tx: tx.put_into(self.accounts, Account(1, "bob")))
        self.assertEqual((stored(), self.ids("customer", "bob")), ("AA", [1]))
        self.keys.transaction(lambda tx: tx.put_into(plain, {"id": 1, "customer": "bob"}))
        self.assertIsNone(stored())

    def test_a_put_takes_one_request_and_sends_only_the_keys_of_its_table(self) -> None:
        def work(tx) -> None:
            tx.put("elsewhere", "1")
            tx.put_into(self.accounts, Account(1, "bob"), Account(2, "bob"))

        self.insert(self.accounts, Account(1, "alice"))
        proxy, keys = self.observed()
        keys.transaction(work)
        change, _ = operations(proxy)
        self.assertEqual(change["within"], {"reads": [], "scanned": [], "then": []})

    def test_an_addition_under_the_name_of_a_table_is_refused(self) -> None:
        def work(tx) -> None:
            tx.adjust((self.name, "balance"), 1)
            tx.insert_into(self.accounts, Account(1, "alice"))

        self.assertRaisesRegex(tenon.Invalid, "another first part", self.keys.transaction, work)

    def test_an_index_is_built_and_dropped(self) -> None:
        self.insert(tenon.Table(self.name, Account), *(Account(number, "alice") for number in range(700)))
        table = tenon.Table(self.name, Account).index("customer")
        self.assertRaises(tenon.Invalid, self.keys.find, table, "customer", "alice")
        self.keys.build_indexes(table)
        self.assertEqual(len(found := self.keys.find(table, "customer", "alice")), 700)
        self.keys.drop_index(table, "customer")
        self.assertEqual(list(self.keys.scan(tenon.Range.prefix((self.name, 1)))), [])
        self.assertEqual(self.keys.get_from(table, 699), replace(found[0], id=699))


class AsyncTables(Tables):
    uses_asyncio = True
