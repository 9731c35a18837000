"""An earlier release and this one never use the same directory at once."""

from contextlib import closing

import pytest

from benchmarks.support.previous_release import server_of
from etcd_pinwheel.testing import LocalMember, LocalMemberError


@pytest.fixture(scope="module")
def servers(tmp_path_factory):
    try:
        return {"old": server_of("99e7d28", tmp_path_factory.mktemp("release")), "new": None}
    except LookupError as error:
        pytest.skip(str(error))


@pytest.mark.parametrize("flag", ["--data-dir", "--wal-dir"])
@pytest.mark.parametrize(("first", "second"), [("old", "new"), ("new", "old")])
def test_the_second_server_is_locked_out(servers, first, second, flag, tmp_path):
    shared = f"{flag}={tmp_path / 'shared'}"
    with (
        LocalMember(shared, binary=servers[first]),
        closing(LocalMember(shared, binary=servers[second])) as late,
        pytest.raises(LocalMemberError, match="shared: another process is using it"),
    ):
        late.start()
