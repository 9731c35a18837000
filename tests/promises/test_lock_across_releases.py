"""The last release and this version never use the same directory at once."""

from contextlib import closing

import pytest

from etcd_pinwheel.testing import LocalMember, LocalMemberError


@pytest.mark.sampled(cases=1)
@pytest.mark.process
@pytest.mark.parametrize("flag", ["--data-dir", "--wal-dir"])
@pytest.mark.parametrize(("first", "second"), [("old", "new"), ("new", "old")])
def test_the_second_server_is_locked_out(released_server, first, second, flag, tmp_path):
    servers = {"old": released_server, "new": None}
    shared = f"{flag}={tmp_path / 'shared'}"
    with (
        LocalMember(shared, binary=servers[first]),
        closing(LocalMember(shared, binary=servers[second])) as late,
        pytest.raises(LocalMemberError, match="shared: another process is using it"),
    ):
        late.start()
