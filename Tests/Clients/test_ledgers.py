"""The Ledger examples in Swift, Python and Java keep the same books at once, through faults."""

import collections
import concurrent.futures
import contextlib
import itertools
import json
import os
import random
import sys
import tempfile
import threading
from dataclasses import dataclass, field
from typing import Any

from cluster import ROOT, ClusterTest
from commands import eventually, run
from conductor import HERE, JAVA, JAVAC, SMALL_LOG, SOURCES, Driver, compiled

EXAMPLES = ROOT / "Examples/Ledger"
OVERDRAFT = 300
CUSTOMERS = {"alice": ["a1", "a2"], "bob": ["b1", "b2"], "carol": ["c1"]}
ACCOUNTS = [account for owned in CUSTOMERS.values() for account in owned]
# A hold of a day outlasts the test.
DAY = 86_400
# Each pair of borders divides keys that one transaction writes.
BORDERS = [
    (["balance", "b1"], ["entry", "b1"]),
    (["hold", 1], ["outbox"]),
    (["account", 1], ["transfer"]),
]
DECLINED = {"refusal": "notEnoughMoney"}


class Teller:
    """The ledger of one language."""

    def __init__(self, driver: Driver) -> None:
        self.driver = driver
        self.orders = 0

    def ask(self, call: str, **fields: object) -> Any:
        """Makes a call, and repeats it after an error that can pass."""

        def attempt() -> list[Any]:
            answer = self.driver.ask("ledger", call=call, **fields)
            can_pass = isinstance(answer, dict) and answer.get("error") in ("unavailable", "conflict", "sessionExpired")
            return [] if can_pass else [answer]

        return eventually(attempt, what=f"{self.driver.name} answers {call}")[0]

    def statement(self, account: str) -> list[tuple[str, str, int]]:
        pages = [self.ask("statement", name=account)]
        while cursor := pages[-1].get("next"):
            pages.append(self.ask("statement", name=account, after=cursor))
        return [(entry["transfer"], entry["counterparty"], entry["cents"]) for page in pages for entry in page["entries"]]


@dataclass
class Order:
    """A transfer, or a hold for `seconds` with or without its capture."""

    transfer: dict[str, Any]
    seconds: int | None
    captures: bool
    outcomes: list[tuple[str, str]] = field(default_factory=list)
    """The language and the outcome of each repetition."""

    @property
    def outcome(self) -> str:
        return self.outcomes[0][1]

    def place(self, teller: Teller) -> None:
        self.outcomes.append((teller.driver.name, self._outcome(teller)))

    def _outcome(self, teller: Teller) -> str:
        if self.seconds is None:
            answer = teller.ask("transfer", transfer=self.transfer)
        else:
            answer = teller.ask("hold", transfer=self.transfer, seconds=self.seconds)
            if answer == "done" and not self.captures:
                return "held" if self.seconds == DAY else "expired"
            if answer == "done":
                answer = teller.ask("capture", name=self.transfer["id"])
            if self.seconds != DAY and answer == {"refusal": f'unknownHold("{self.transfer["id"]}")'}:
                return "expired"
        if answer not in ("done", DECLINED):
            raise AssertionError(f"{teller.driver.name} has answered {answer} to {self}")
        return "paid" if answer == "done" else "declined"


def new_order(name: str, chance: random.Random) -> Order:
    payer, payee = chance.sample(ACCOUNTS, 2)
    seconds, captures = chance.choice([(None, False), (None, False), (0, True), (1, False), (DAY, True)])
    return Order({"id": name, "payer": payer, "payee": payee, "cents": chance.randint(1, 200)}, seconds, captures)


class Model:
    """The books that follow from the answers."""

    def __init__(self, orders: list[Order]) -> None:
        self.paid = [order.transfer for order in orders if order.outcome == "paid"]
        self.held = [order.transfer for order in orders if order.outcome == "held"]
        self.statements = collections.defaultdict(list)
        for each in self.paid:
            self.statements[each["payer"]].append((each["id"], each["payee"], -each["cents"]))
            self.statements[each["payee"]].append((each["id"], each["payer"], each["cents"]))

    def set_aside(self, account: str) -> int:
        return sum(each["cents"] for each in self.held if each["payer"] == account)

    def balance(self, account: str) -> int:
        return sum(cents for _, _, cents in self.statements[account]) - self.set_aside(account)


def texts(transfers: list[dict[str, Any]]) -> list[str]:
    return sorted(json.dumps(each, sort_keys=True) for each in transfers)


class Ledgers(ClusterTest):
    options = (SMALL_LOG,)

    def setUp(self) -> None:
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix="tenon-ledgers-"))
        library = compiled(SOURCES["Java"])
        run(*JAVAC, "-cp", library, "-d", folder, EXAMPLES / "java/Ledger.java", HERE / "LedgerDriver.java")
        self.swift = self.teller("Swift", [os.environ["TENON_DRIVER_BINARY"]])
        self.tellers = [
            self.swift,
            self.teller("Python", [sys.executable, HERE / "ledger_driver.py"], PYTHONPATH=f"{SOURCES['Python']}:{EXAMPLES}/python"),
            self.teller("Java", [*JAVA, "-cp", f"{library}:{folder}", "LedgerDriver"]),
        ]
        self.orders: list[Order] = []
        self.is_over = threading.Event()

    def teller(self, name: str, command: list[object], **environment: str) -> Teller:
        driver = self.enterContext(contextlib.closing(Driver(name, command, **environment)))
        driver.connect(self.cluster)
        return Teller(driver)

    def test_three_ledgers_keep_the_same_books_through_kills_splits_and_a_rolling_restart(self) -> None:
        self.open_accounts()
        self.place_one_order_of_each_outcome()
        with concurrent.futures.ThreadPoolExecutor(len(self.tellers)) as pool:
            self.loads = [pool.submit(self.serve, teller) for teller in self.tellers]
            try:
                self.cause_faults()
            finally:
                self.is_over.set()
        for load in self.loads:
            load.result()
        self.check_repetitions()
        self.check_books(Model(self.orders))

    def open_accounts(self) -> None:
        """Each language opens some accounts. Each must then repeat all openings, and know their IBANs."""
        accounts = [
            {"id": account, "customer": customer, "iban": f"DE-{account}", "overdraft": OVERDRAFT}
            for customer, owned in CUSTOMERS.items()
            for account in owned
        ]
        for account, teller in zip(accounts, itertools.cycle(self.tellers)):
            self.assertEqual(teller.ask("open", account=account), "done")
        for account, teller in itertools.product(accounts, self.tellers):
            self.assertEqual(teller.ask("open", account=account), "done")
            self.assertEqual(teller.ask("open", account=account | {"id": "twin"})["error"], "notUnique")
        for teller in self.tellers:
            self.assertEqual(teller.ask("work"), "done")

    def place_one_order_of_each_outcome(self) -> None:
        """The random orders cannot guarantee these outcomes."""
        kinds = ("paid", None, 10), ("held", DAY, 10), ("expired", 0, 10), ("declined", None, OVERDRAFT + 1)
        for teller, (outcome, seconds, cents) in itertools.product(self.tellers, kinds):
            order = Order({"id": f"{teller.driver.name}-{outcome}", "payer": "a1", "payee": "c1", "cents": cents}, seconds, False)
            order.place(teller)
            self.assertEqual(order.outcome, outcome)
            self.orders.append(order)

    def serve(self, teller: Teller) -> None:
        """Places new orders. Also repeats the newest order of the others, which may still run."""
        name = teller.driver.name
        chance = random.Random(name)
        while not self.is_over.wait(0.05):
            self.orders.append(order := new_order(f"{name}-{teller.orders}", chance))
            order.place(teller)
            next(each for each in reversed(self.orders.copy()) if not each.transfer["id"].startswith(name)).place(teller)
            self.assertEqual(teller.ask("audit"), 0, name)
            self.assertGreaterEqual(min(teller.ask("balances", name=chance.choice(list(CUSTOMERS))).values()), -OVERDRAFT)
            teller.orders += 1

    def await_orders(self) -> None:
        goals = [(teller, teller.orders + 3) for teller in self.tellers]
        eventually(
            lambda: any(load.done() for load in self.loads) or all(teller.orders >= goal for teller, goal in goals),
            what="each ledger serves",
        )

    def cause_faults(self) -> None:
        for borders in BORDERS:
            for border in borders:
                self.await_orders()
                self.cluster.tenon("tablet", "split", "default", "--tuples", "--at", json.dumps(border))
            self.cluster.control("kill", leader := self.cluster.leader())
            self.await_orders()
            self.cluster.restart(leader)
        for node in self.cluster.origins:
            self.await_orders()
            self.cluster.restart(node)
        self.await_orders()

    def check_repetitions(self) -> None:
        """Each language repeats the first and the last orders, and refuses another request under their keys."""
        for order, teller in itertools.product(self.orders[:12] + self.orders[-6:], self.tellers):
            order.place(teller)
            changed = order.transfer | {"cents": order.transfer["cents"] + 1}
            answer = teller.ask("transfer" if order.seconds is None else "hold", transfer=changed, seconds=DAY)
            self.assertEqual(answer["error"], "keyReused")
        for order in self.orders:
            self.assertEqual({outcome for _, outcome in order.outcomes}, {order.outcome}, order)

    def check_books(self, model: Model) -> None:
        def values(*prefix: object) -> list[str]:
            return self.swift.driver.ask("scan", prefix=list(prefix))

        # If a kill has lost the answer to a claim, its jobs wait for the end of their leases.
        eventually(lambda: self.swift.ask("holds", seconds=DAY // 2) == [], what="the short holds have expired", pause=0.2)
        eventually(lambda: values("outbox", "waiting") + values("outbox", "leased") == [], what="the outbox is empty", pause=0.2)
        self.assertEqual(values("outbox", "failed") + values("expiry", "failed"), [])
        published = [each for teller in self.tellers for each in teller.ask("published")]
        self.assertEqual(sorted(set(texts(published))), texts(model.paid))
        self.assertEqual([len(values("hold", part)) for part in (0, 1)], [len(model.held)] * 2)
        for account in ACCOUNTS:
            self.assertEqual(int(self.swift.driver.ask("get", key=["balance", account, "held"]) or 0), model.set_aside(account))
            statement = self.swift.statement(account)
            self.assertCountEqual(statement, model.statements[account])
            for teller in self.tellers[1:]:
                self.assertEqual(teller.statement(account), statement)
        for teller in self.tellers:
            self.assertEqual(teller.ask("audit"), 0)
            self.assertEqual(texts(teller.ask("holds", seconds=2 * DAY)), texts(model.held))
            for customer, owned in CUSTOMERS.items():
                self.assertEqual(teller.ask("balances", name=customer), {account: model.balance(account) for account in owned})
