"""``pinwheel serve`` passes everything on to the server."""

from etcd_pinwheel.cli.program import run


def test_its_flags_are_the_servers(capsys):
    assert run(["serve", "--version"], "pinwheel") == 0
    assert "etcd Version: " in capsys.readouterr().out
    assert run(["serve", "--help"], "pinwheel") == 0
    assert "--listen-client-urls" in capsys.readouterr().out


def test_a_wrong_flag(capsys):
    assert run(["serve", "--no-such-flag"], "pinwheel") == 2
    assert "no-such-flag" in capsys.readouterr().err
