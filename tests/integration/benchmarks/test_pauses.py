"""The benchmark of pauses: gaps between answers, and the table."""

from benchmarks.server.pauses import BUNDLED, ETCD, LABELS, OPERATIONS, Pause, longest_gap, table


def test_the_longest_gap_is_one_that_overlaps_with_the_operation() -> None:
    answered = [0.0, 5.0, 6.0, 6.5, 9.0, 9.1, 20.0]
    assert longest_gap(answered, 5.5, 7.0) == 2.5
    assert longest_gap(answered, 6.1, 6.2) == 0.5
    assert longest_gap(answered, 9.05, 9.06) == 9.1 - 9.0


def test_a_missing_response_counts_until_now() -> None:
    assert longest_gap([0.0, 1.0], 2.0, 3.0) > 3.0 - 1.0


def test_the_table_shows_the_servers_side_by_side() -> None:
    one, other = Pause("delete", 4.0, 0.01, 3.9, 0.02, 0), Pause("delete", 5.0, 0.02, 0.02, 0.02, 1)
    found = table({ETCD: [one], BUNDLED: [other]}, 500_000, 1)
    assert found.rows == [["DeleteRange", "4.00", "5.00", "3,900", "20", "10", "20"]]
    assert found.header[3:5] == ["etcd read stall (ms)", "Bundled read stall (ms)"]
    assert "Leader elections: 0 (etcd), 1 (bundled)." in found.note


def test_every_operation_has_a_label() -> None:
    assert LABELS.keys() == OPERATIONS.keys()
