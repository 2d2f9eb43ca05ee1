import os

import tenon

NODES = ["http://127.0.0.1:7601", "http://127.0.0.1:7602", "http://127.0.0.1:7603"]


def move(tx: tenon.Transaction, amount: int) -> bool:
    alice = tx.get("alice")
    if alice is None or int(alice.value) < amount:
        return False
    tx.put("alice", str(int(alice.value) - amount))
    tx.add("bob", amount)
    return True


with tenon.Client(NODES, token=os.environ["TENON_TOKEN"]) as client:
    accounts = client.keyspace("default")
    accounts.put("alice", "100")
    accounts.put("bob", "20")
    is_done = accounts.transaction(lambda tx: move(tx, 30))
    print("transferred" if is_done else "not enough money")
    for account in accounts.scan(tenon.Range.between("alice", "c")):
        print(account.key.decode(), account.text)
