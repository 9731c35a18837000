"""A multi-key transaction and a counter, both safe under concurrent writes."""

from etcd_pinwheel import Client, Transaction


def transfer(accounts: Transaction) -> None:
    accounts.put("alice", str(int(accounts.get("alice") or 0) - 10))
    accounts.put("bob", str(int(accounts.get("bob") or 0) + 10))


with Client() as etcd:
    etcd.put("alice", "100")
    etcd.transact(transfer)
    print("alice has", etcd.get_prefix("alice")[0].text)
    print("transfers:", etcd.counter("transfers").add())
