"""``pinwheel serve`` forwards all arguments to the server."""

from etcd_pinwheel import __version__
from etcd_pinwheel.cli.program import run


def test_version_and_help_come_from_the_server(capsys):
    assert run(["serve", "--version"], "pinwheel") == 0
    shown = capsys.readouterr().out
    assert "etcd Version: 3." in shown
    assert f"Server: etcd-pinwheel {__version__}\n" in shown
    assert run(["serve", "--help"], "pinwheel") == 0
    assert "--listen-client-urls" in capsys.readouterr().out


def test_an_unknown_flag_exits_with_2(capsys):
    assert run(["serve", "--no-such-flag"], "pinwheel") == 2
    assert "no-such-flag" in capsys.readouterr().err
