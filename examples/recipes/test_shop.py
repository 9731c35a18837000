"""Tests that use the bundled server through a pytest fixture. Run ``pytest test_shop.py``."""

from etcd_pinwheel import Client


def sell(etcd: Client, item: str) -> bool:
    """Sell one item, and return whether it was in stock."""
    return etcd.update(f"stock/{item}", lambda left: str(max(int(left or 0) - 1, -1))) != "-1"


def test_what_is_sold_out_is_not_sold(etcd_client: Client) -> None:
    etcd_client.put("stock/hat", "1")
    assert sell(etcd_client, "hat")
    assert not sell(etcd_client, "hat")
