"""Random nested transactions whose writes often overlap."""

from etcd_pinwheel.protos.etcdserverpb import TxnRequest

MAX_DEPTH = 4


def random_txn(rng):
    """Return a valid transaction, apart from overlaps. Its keys are few enough to collide."""
    letters = b"abcdefghijklmnopqrstuvwxyz"[: rng.choice((3, 8, 26))]
    delete_share = rng.choice((0, 0.2, 0.6))

    def key():
        return bytes([rng.choice(letters)]) + rng.choice((b"", b"", b"\0", b"x"))

    def fill(txn, depth):
        for branch in (txn.success, txn.failure):
            for _ in range(rng.randint(0, 3)):
                op = branch.add()
                if depth < MAX_DEPTH and rng.random() < 0.7 / depth:
                    op.request_txn.SetInParent()
                    fill(op.request_txn, depth + 1)
                elif rng.random() < delete_share:
                    op.request_delete_range.key = key()
                    op.request_delete_range.range_end = rng.choice((b"", b"", b"\0", key()))
                else:
                    op.request_put.key = key()

    txn = TxnRequest()
    fill(txn, 1)
    return txn
