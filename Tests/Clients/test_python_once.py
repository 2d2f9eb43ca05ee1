"""Declines that a business key remembers, and additions to values that are no whole numbers."""

from proxy import GET, JSON
from python_library import PythonTest, operations, tenon


class Declines(PythonTest):
    def setUp(self) -> None:
        super().setUp()
        self.balance = self.name, "balance"
        self.order = self.name, "order"

    def pay(self, tx) -> str:
        tx.adjust(self.balance, -30, minimum=0)
        return "paid"

    def assert_declined(self, work, **options: object) -> None:
        with self.assertRaises(tenon.ConditionFailed) as caught:
            self.keys.once(self.order, 30, work, **options)
        self.assertEqual(caught.exception.failed_key, tenon.pack(self.balance))

    def test_a_receipt_that_comes_before_the_decline_counts(self) -> None:
        proxy, keys = self.observed()

        def pay_meanwhile(answer: bytes) -> None:
            if b'"succeeded":true' in answer and self.keys.get(self.balance) is None:
                self.keys.put(self.balance, "30")
                self.keys.once(self.order, 30, self.pay)

        proxy.fate = pay_meanwhile
        self.assertEqual(keys.once(self.order, 30, self.pay, keeps_decline=True), "paid")
        self.assertIn("declined64", str(operations(proxy)))

    def test_the_first_of_two_failed_bounds_is_named(self) -> None:
        def work(tx) -> None:
            tx.adjust((self.name, "allowance"), 10)
            self.pay(tx)
            tx.adjust((self.name, "allowance"), -30, minimum=0)

        self.assert_declined(work)

    def test_a_failed_condition_of_the_function_is_not_remembered(self) -> None:
        self.assert_declined(lambda _: self.keys.add(self.balance, -30, minimum=0), keeps_decline=True)
        self.assertIsNone(self.keys.get(self.order))

    def test_a_fraction_is_malformed_and_never_a_decline(self) -> None:
        wrong = self.name, "wrong"

        def pay_both(tx) -> None:
            tx.add(wrong, 30)
            self.pay(tx)

        self.keys.put(wrong, "100.50")
        for call in lambda: self.keys.once(self.order, 30, pay_both, keeps_decline=True), lambda: self.keys.add(wrong, 1):
            with self.assertRaisesRegex(tenon.MalformedValue, r"'wrong'\).*minor units") as caught:
                call()
            self.assertIsNone(caught.exception.failed_key)
        self.assertIsNone(self.keys.get(self.order))

    def test_a_payment_takes_a_get_and_a_commit(self) -> None:
        self.keys.put(self.balance, "30")
        proxy, keys = self.observed()
        keys.once(self.order, 30, self.pay)
        self.assertEqual([frame.kind for frame in proxy.frames], [GET, JSON])
        self.assertEqual([each["op"] for each in operations(proxy)], ["txn"])


class AsyncDeclines(Declines):
    uses_asyncio = True
