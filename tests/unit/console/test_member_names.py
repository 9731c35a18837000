"""Member labels."""

from etcd_pinwheel.console.member_names import member_label


def test_name_is_kept_verbatim() -> None:
    assert member_label("etcd-A", 0xABC) == "etcd-A"


def test_unnamed_member_is_labeled_with_its_hex_id() -> None:
    assert member_label("", 0x8E9E05C52164694D) == "8e9e05c52164694d"
