"""Print a hash of each seed's run of the blocking client's recipes under random faults.

python -m tests.support.threaded_determinism SEED...
"""

from contextlib import suppress

from etcd_pinwheel import Client, EtcdError
from etcd_pinwheel.client.balancing import BUILT_IN
from tests.support.determinism import Limits, print_hashes

SECONDS = 10


def write(etcd, cluster):
    value = bytes(cluster.random.choice([1, 100, 300_000]))
    etcd.put(f"data/{cluster.random.randrange(9)}", value, ttl=3, retry="exactly_once")
    etcd.put_many({f"data/bulk/{number}": "v" for number in range(3)}, batch_size=1)
    return etcd.get("data/0"), next(etcd.pages("data/", prefix=True), None), etcd.counter("n").add()


def watch(etcd, cluster):
    view = etcd.with_options(metadata={"request": str(cluster.random.randrange(2))})
    with view.watch("data/", prefix=True) as events, etcd.mirror("data/") as cache:
        return events.next_event(timeout=5), list(cache)


def lock(etcd, cluster):
    with etcd.lock("door", ttl=3), etcd.election("chair").campaign("me", ttl=3):
        return etcd.get_prefix("door")


def work(etcd, cluster):
    etcd.queue("jobs").put("job", delay=cluster.random.random())
    with etcd.queue("jobs").take(ttl=3) as job:
        return job.id, etcd.once("report", lambda *_: cluster.sleep(1), every=60)


def discover(etcd, cluster):
    with etcd.register("web", ":80", ttl=3, drain=1), etcd.services("web") as web:
        return web.pick(), etcd.get_prefix("services/")


def configure(etcd, cluster):
    release = etcd.releases("shop", Limits).publish({"size": cluster.random.randrange(99)})
    with etcd.settings("shop", Limits):
        return release


def application(cluster, endpoints, results):
    random = cluster.random

    def repeat(etcd):
        while True:
            step = random.choice([write, watch, lock, work, discover, configure])
            try:
                result = step(etcd, cluster)
            except EtcdError as error:
                result = error
            results.append(f"{cluster.timeline.seconds} {result!r}")
            cluster.sleep(4 * random.random())

    settings = {"balancer": random.choice([*BUILT_IN]), "batch_reads": random.random() < 0.5}
    with Client(endpoints, username="root", password="secret", **settings) as etcd:
        for each in (etcd, etcd, etcd.namespace("tenant/")):
            cluster.submit(repeat, each)
        cluster.sleep(random.uniform(0.5, 1.5) * SECONDS)


def scenario(cluster):
    results = []
    with Client(cluster.endpoints) as admin, suppress(EtcdError):
        admin.auth.add_user("root", "secret")
        admin.auth.grant_role("root", "root")
        admin.auth.enable()
    routes = cluster.endpoints, cluster.dns_name(), cluster.load_balancer().endpoint
    for number, route in enumerate(cluster.random.sample(routes, 2)):
        cluster.add_host(f"app{number}").submit(application, cluster, route, results)
    cluster.sleep(SECONDS)
    return [cluster.timeline.digest, *results]


if __name__ == "__main__":
    print_hashes(scenario, {"socket.__new__"})
