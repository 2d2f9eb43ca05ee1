"""Runs the commands of test_ledgers.py with the class of Examples/Ledger/python."""

import json
import sys
import threading

import ledger as example
import tenon

published: list[example.Transfer] = []


def call(ledger: example.Ledger, command: dict) -> object:
    name = command.get("name")
    match command["call"]:
        case "open":
            ledger.open(example.Account(**command["account"]))
        case "transfer":
            ledger.transfer(example.Transfer(**command["transfer"]))
        case "hold":
            ledger.hold(example.Transfer(**command["transfer"]), command["seconds"])
        case "capture":
            ledger.capture(name)
        case "holds":
            return [hold.transfer for hold in ledger.holds(command["seconds"])]
        case "balances":
            return ledger.balances(name)
        case "audit":
            return ledger.audit()
        case "statement":
            entries, following = ledger.statement(name, command.get("after"))
            return {"entries": entries, "next": following}
        case "work":
            threading.Thread(target=ledger.expire_holds).start()
            threading.Thread(target=ledger.publish, args=[published.append]).start()
        case "published":
            return published.copy()
    return "done"


def answer(ledger: example.Ledger, command: dict) -> object:
    try:
        return call(ledger, command)
    except example.Refusal as refusal:
        return {"refusal": str(refusal)}
    except tenon.TenonError as error:
        kind = type(error).__name__
        return {"error": kind[0].lower() + kind[1:], "message": str(error)}


def main() -> None:
    connect = json.loads(sys.stdin.readline())
    with tenon.Client(connect["endpoints"], token=connect["token"], timeout=connect["timeoutMs"] / 1000) as client:
        ledger = example.Ledger(client.keyspace("default"))
        print('"open"', flush=True)
        for line in sys.stdin:
            print(tenon.to_json(answer(ledger, json.loads(line))).decode(), flush=True)


if __name__ == "__main__":
    main()
