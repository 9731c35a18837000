"""An interceptor that counts the values that range reads make etcd load."""

from etcd_pinwheel import Interceptor
from etcd_pinwheel.protos.rpcs import KV_RANGE


class ReadCosts(Interceptor):
    """Applies the rules for etcd before 3.7, which are listed in client/operations/__init__.py."""

    def __init__(self):
        self.reads = []
        """Each successful request, with the number of keys in its range."""

    def after(self, call, response, error):
        if call.rpc is KV_RANGE and response is not None:
            self.reads.append((call.request, response.count))

    @property
    def loaded(self):
        """The number of values that each read loaded."""
        return [_loaded(request, count) for request, count in self.reads]


def _loaded(request, count):
    if request.count_only:
        return 0
    bounds = request.min_mod_revision, request.max_mod_revision
    bounds += request.min_create_revision, request.max_create_revision
    is_limited = request.limit and not (request.sort_order or any(bounds))
    return min(count, request.limit + 1) if is_limited else count
