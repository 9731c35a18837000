"""Serialized requests that Python's protobuf library cannot build or parse."""


def varint(number):
    low, rest = number & 0x7F, number >> 7
    return bytes([low | 0x80]) + varint(rest) if rest else bytes([low])


def tag(number, wire_type):
    return varint(number << 3 | wire_type)


def field(number, payload):
    """Return a length-delimited field."""
    return tag(number, 2) + varint(len(payload)) + payload


def deep_txn(depth, key):
    """Return a ``TxnRequest`` that has a put inside ``depth`` nested transactions."""
    txn = field(2, field(2, field(1, key)))
    for _ in range(depth):
        txn = field(2, field(4, txn))
    return txn


ODD_FIELDS = {
    "deep groups": tag(50, 3) * 200 + tag(50, 4) * 200,
    "a mismatched end of a group": tag(50, 3) + tag(51, 4),
    "a field number above 32 bits": tag(2**32 + 50, 0) + b"\1",
}
"""Unknown fields that etcd 3.5 and 3.6 copy from a request into the log."""
