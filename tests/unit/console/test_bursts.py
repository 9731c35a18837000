"""Grouping changes into bursts."""

from etcd_pinwheel.console.sources.bursts import MAX_BURSTS, Bursts, Point, parent_of

CREATED, CHANGED, DELETED = "created", "changed", "deleted"


class Feed:
    """Adds changes, each with the next revision, as the time advances."""

    def __init__(self):
        self.bursts = Bursts()
        self.revision = 0
        self.seconds = 1000.0

    def change(self, *keys, what=CHANGED, after=0.0):
        self.seconds += after
        for key in keys:
            self.revision += 1
            self.bursts.add(key, what, Point(self.revision, self.seconds))

    def lines(self):
        self.bursts.tidy(self.seconds)
        return [(each.prefix, each.what, sorted(each.latest)) for each in self.bursts]

    def steady(self):
        return {each.name: round(each.per_minute) for each in self.bursts.steady()}


def test_simultaneous_changes_under_a_prefix_are_one_burst():
    feed = Feed()
    feed.change(b"a/1", b"a/2", what=DELETED)
    feed.change(b"b", after=1)
    feed.change(b"a/3", what=DELETED, after=0.5)
    feed.change(b"a/3", what=CREATED)
    feed.change(b"a/1", what=DELETED, after=60)
    assert feed.lines() == [
        (b"a/", DELETED, [b"a/1"]),
        (b"a/", CREATED, [b"a/3"]),
        (b"a/", DELETED, [b"a/1", b"a/2", b"a/3"]),
        (b"", CHANGED, [b"b"]),
    ]


def test_without_times_nearby_revisions_are_one_burst():
    bursts = Bursts()
    for revision in (1, 50, 500, 520):
        bursts.add(b"a/%d" % revision, CREATED, Point(revision))
    assert [sorted(each.latest) for each in bursts] == [[b"a/500", b"a/520"], [b"a/1", b"a/50"]]


def test_the_order_of_arrival_does_not_matter():
    points = [Point(n, n / 2.0 + (100 if n > 5 else 0)) for n in range(10)]
    orders = [points, points[::-1], points[5:] + points[:5], points[::2] + points[1::2]]
    found = []
    for order in orders:
        bursts = Bursts()
        for point in order:
            bursts.add(b"a/%d" % point.revision, CHANGED, point)
        found.append([(each.start, each.end, each.count, sorted(each.latest)) for each in bursts])
    assert found[0][0] == (points[6], points[9], 4, [b"a/%d" % n for n in range(6, 10)])
    assert all(each == found[0] for each in found)


def test_a_prefix_that_changes_continuously_is_only_counted():
    feed = Feed()
    feed.change(b"shop/banner")
    for n in range(130):
        feed.change(b"shop/carts/%d" % n, b"shop/carts/%d" % (n + 1), after=1)
        if n % 50 == 0:
            feed.lines()
    assert feed.lines() == [(b"shop/", CHANGED, [b"shop/banner"])]
    assert feed.steady() == {b"shop/carts/": 121}


def test_a_short_gap_does_not_end_continuous_change():
    feed = Feed()
    for after in [1] * 70 + [30] + [1] * 10:
        feed.change(
            b"carts/1", b"carts/2", b"carts/3", b"carts/4", b"carts/5", b"carts/6", after=after
        )
    assert feed.lines() == []


def test_a_busy_key_does_not_hide_its_siblings():
    feed = Feed()
    for n in range(100):
        feed.change(b"shop/heartbeat", after=1)
        if n == 30:
            feed.change(b"shop/banner")
    assert feed.lines() == [(b"shop/", CHANGED, [b"shop/banner"])]
    assert feed.steady() == {b"shop/heartbeat": 61}


def test_a_report_every_ten_seconds_is_continuous():
    feed = Feed()
    for _ in range(40):
        feed.change(b"reports/one", after=10)
    assert feed.lines() == []
    assert feed.steady() == {b"reports/one": 6}


def test_manual_edits_are_not_continuous():
    feed = Feed()
    for n in range(40):
        feed.change(b"prices/boots", after=600 * (1 + n % 3))
    assert len(feed.lines()) == 40
    assert feed.steady() == {}


def test_siblings_that_change_together_are_merged():
    feed = Feed()
    feed.change(b"settings/a/current", b"settings/b/current")
    feed.change(*(b"carts/%d/items" % n for n in range(12)))
    assert [line[:2] for line in feed.lines()] == [
        (b"carts/", CHANGED),
        (b"settings/b/", CHANGED),
        (b"settings/a/", CHANGED),
    ]
    for n in range(100):
        feed.change(*(b"carts/%d/items" % (n + each) for each in range(12)), after=1)
        feed.lines()
    assert [line[0] for line in feed.lines()] == [b"settings/b/", b"settings/a/"]
    assert list(feed.steady()) == [b"carts/"]


def test_a_long_import_is_listed_after_it_ends():
    feed = Feed()
    for n in range(100):
        feed.change(b"prices/%d" % n, what=CREATED, after=1)
    assert feed.lines() == []
    feed.seconds += 1000
    assert [line[:2] for line in feed.lines()] == [(b"prices/", CREATED)]
    assert [each.count for each in feed.bursts] == [100]
    assert feed.steady() == {}


def test_only_the_latest_are_kept():
    feed = Feed()
    for n in range(MAX_BURSTS + 10):
        feed.change(b"%d/key" % n, after=1000)
    lines = feed.lines()
    assert len(lines) == MAX_BURSTS
    assert lines[-1][0] == b"10/"


def test_the_parent_of_a_name():
    names = {b"a/b/c": b"a/b/", b"a/b/": b"a/", b"a/": b"", b"a": b"", b"/a": b"/"}
    assert {name: parent_of(name) for name in names} == names
