"""Direct access to the services and internal state of a simulated cluster's members."""

from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.server_stub.storage.backend import BackendError
from tests.support.waiting import eventually_async

from .served import Served

SHORT_LOG = ("--snapshot-count=20", "--snapshot-catchup-entries=5")


class ServedMember(Served):
    """A running simulated member. Calls run on its host, so its partitions apply to them."""

    def __init__(self, host):
        self.host, self.settings, self._streams = host, host._serving.settings, []
        self._attach(host._serving)

    async def start(self):
        await self.host.start()
        self._attach(self.host._serving)

    async def stop(self):
        assert await self.host.stop() == 0, self.host.output

    async def crash(self):
        """Stop as after a disk failure, without notifying the other members."""
        error = BackendError(self.settings.data_dir, "the disk is gone")
        self.host.call(self.member.consensus.fail, error)
        await eventually_async(lambda: not self.host.is_alive)

    def run(self, work):
        return self.host.create_task(work)


class ServedCluster:
    """The members of a simulated cluster, as ``ServedMember`` objects."""

    def __init__(self, simulated):
        self._simulated = simulated
        self.all = [ServedMember(host) for host in simulated]
        self._heals = {}

    def isolate(self, served, **options):
        self._heals[served] = self._simulated.isolate(served.host, **options)

    def heal(self, served):
        self._heals.pop(served)()

    async def added_learner(self, *flags):
        self.all.append(ServedMember(await self._simulated.add_learner(*flags)))
        return self.all[-1]

    @property
    def up(self):
        """The running members that are not isolated."""
        return [each for each in self.all if each.host.is_alive and each not in self._heals]

    @property
    def leader(self):
        return next(each for each in self.up if each.member.raft.is_leader)

    @property
    def followers(self):
        return [each for each in self.up if not each.member.raft.is_leader]

    async def settled(self):
        """Wait until the members that are up agree on a leader that is ready, and return it."""

        def is_settled():
            ready = {each.member.id for each in self.up if each.member.lessor.is_primary}
            return len(ready) == 1 and ready == {each.member.raft.leader for each in self.up}

        await eventually_async(is_settled)
        return self.leader

    async def converged(self):
        """Wait until the members that are up have applied the same entries, and compare hashes."""

        def is_applied():
            applied = {each.member.applier.index for each in self.up}
            return len(applied | {each.member.raft.commit_index for each in self.up}) == 1

        await eventually_async(is_applied)
        hashes = [(await each(rpcs.MAINTENANCE_HASH_KV)).hash for each in self.up]
        assert len(set(hashes)) == 1, hashes
