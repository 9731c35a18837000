"""A lock is released only when all of its command's processes are gone."""

import os
import subprocess
import sys
from signal import SIGHUP, SIGINT, SIGKILL, SIGQUIT, SIGTERM

import psutil
import pytest

from tests.support.cli.locked_commands import FROZEN, PRELUDE
from tests.support.plugins.skips import not_applicable
from tests.support.terminal_programs import PINWHEEL, is_running
from tests.support.waiting import eventually

pytestmark = [pytest.mark.process, pytest.mark.release_independent]
needs_supervisor = not_applicable(sys.platform != "linux", "only Linux has child subreapers")

BACKUP = 'sh -c "$work" child; touch continued'
GRACEFUL = "trap 'exit 0' TERM; : > started; read _ < gate"
STUBBORN = """sh -c "trap '' TERM; $work" child; exit"""
FORKER = """
for i in $(seq 200); do
    sleep 300 & echo $! >> children
    test $i = 20 && touch forking
done
wait
"""


def wait_for_a_lease_to_expire(scripts, ttl):
    lease = scripts.etcd.leases.grant(ttl)
    eventually(lambda: lease.id not in scripts.etcd.leases.list())


def name_of(number):
    return getattr(number, "name", None)


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("number", [SIGTERM, SIGHUP, SIGQUIT], ids=name_of)
def test_a_signal_stops_the_children_of_a_script(scripts, number):
    holder = scripts.start(BACKUP)
    child = scripts.process("child")
    holder.send_signal(number)
    assert scripts.finish(holder, child) == 128 + SIGTERM
    assert not scripts.is_locked()
    assert not (scripts.directory / "continued").exists()


@needs_supervisor
def test_orphans_in_other_sessions_and_stopped_processes_are_stopped(scripts):
    holder = scripts.start(f'(setsid sh -c "$work" orphan &); {BACKUP}')
    orphan, child = scripts.process("orphan"), scripts.process("child")
    child.suspend()
    holder.terminate()
    assert scripts.finish(holder, orphan, child) == 128 + SIGTERM


@needs_supervisor
def test_a_child_that_is_forked_during_the_signal_is_stopped(scripts):
    holder = scripts.start(FORKER)
    scripts.wait_for("forking")
    holder.terminate()
    assert scripts.finish(holder) == 128 + SIGTERM
    children = (scripts.directory / "children").read_text().split()
    assert not any(map(psutil.pid_exists, map(int, children)))


def test_a_command_that_handles_sigterm_keeps_its_children(scripts):
    script = """
    trap 'touch stopping' TERM
    sh -c 'touch started; read _ < gate; touch finished' &
    wait; wait; exit 3
    """
    holder = scripts.start(script)
    scripts.wait_for("started")
    holder.terminate()
    scripts.wait_for("stopping")
    scripts.open_gate()
    assert scripts.finish(holder) == 3
    assert (scripts.directory / "finished").exists()


@pytest.mark.timing
@pytest.mark.slow
def test_a_child_that_defers_a_trap_is_stopped_after_one_ttl(scripts):
    holder = scripts.start(f"trap 'exit 3' TERM; {BACKUP}", ttl=3)
    child = scripts.process("child")
    holder.terminate()
    assert scripts.finish(holder, child) == 3


@pytest.mark.timing
@pytest.mark.slow
def test_a_cleanup_that_outlasts_the_ttl_finishes_under_the_lock(scripts):
    """The outer shell dies at once. The inner one runs a program in its trap."""
    (scripts.directory / "inner").write_text(f"""{PRELUDE}
    trap 'sh -c "touch cleaning; read _ < gate" && touch cleaned; exit' TERM
    sh -c "$work" child & wait
    """)
    holder = scripts.start("sh inner; exit", ttl=3)
    scripts.process("child")
    holder.terminate()
    scripts.wait_for("cleaning")
    holder.send_signal(SIGHUP)
    holder.terminate()
    wait_for_a_lease_to_expire(scripts, 3)
    assert scripts.is_locked()
    scripts.open_gate()
    assert scripts.finish(holder) == 128 + SIGTERM
    assert (scripts.directory / "cleaned").exists()


@pytest.mark.slow
def test_a_child_that_ignores_sigterm_keeps_the_lock_until_another_signal(scripts):
    holder = scripts.start(STUBBORN)
    child = scripts.process("child")
    holder.terminate()
    assert holder.stderr.readline().endswith(b"processes to exit: %d\n" % child.pid)
    assert scripts.is_locked()
    holder.terminate()
    assert scripts.finish(holder, child) == 128 + SIGTERM


def test_a_second_sigterm_reaches_the_command(scripts):
    script = """
    trap 'trap "exit 4" TERM; touch first' TERM; note shell $$; while :; do sleep 0.05; done
    """
    holder = scripts.start(script)
    scripts.process("shell")
    holder.terminate()
    scripts.wait_for("first")
    holder.terminate()
    assert scripts.finish(holder) == 4


@needs_supervisor
def test_a_process_that_a_trap_leaves_behind_is_stopped(scripts):
    trap = """trap 'sh -c "$work" late & read _ < gate; exit 3' TERM"""
    holder = scripts.start(f'{trap}; sh -c "$work" child & wait')
    scripts.process("child")
    holder.terminate()
    late = scripts.process("late")
    scripts.open_gate()
    assert scripts.finish(holder, late) == 3


@pytest.mark.timing
def test_a_lost_lock_kills_a_child_that_ignores_sigterm(scripts):
    holder = scripts.start(STUBBORN, ttl=2)
    child = scripts.process("child")
    holder.stderr.close()  # a notice that cannot be written must not stop the cleanup
    scripts.lose_lock()
    assert scripts.finish(holder, child) == 128 + SIGTERM


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("code", [0, 3])
def test_ctrl_c_stops_the_background_child_of_a_script_that_then_fails(scripts, code):
    holder = scripts.start(f"""trap 'exit {code}' INT; sh -c "$work" child & wait""")
    child = scripts.process("child")
    os.killpg(holder.pid, SIGINT)
    assert scripts.finish(holder) == code
    assert is_running(child) == (code == 0)


@pytest.mark.slow
def test_a_child_finishes_its_own_cleanup_after_ctrl_c(scripts):
    (scripts.directory / "child.py").write_text(
        "import os, pathlib, signal, time\n"
        "signal.signal(signal.SIGINT, signal.default_int_handler)\n"
        "try: pathlib.Path('started').touch(); time.sleep(300)\n"
        "finally: open('gate').readline(); pathlib.Path('cleaned').touch()\n"
    )
    holder = scripts.start(f"{sys.executable} child.py 2>/dev/null & wait")
    scripts.wait_for("started")
    os.killpg(holder.pid, SIGINT)
    wait_for_a_lease_to_expire(scripts, 2)  # longer than other leftovers get
    assert scripts.is_locked()
    scripts.open_gate()
    assert scripts.finish(holder) == -SIGINT
    assert (scripts.directory / "cleaned").exists()


@needs_supervisor
def test_the_children_of_a_killed_command_are_stopped(scripts):
    holder = scripts.start(f"note shell $$; {BACKUP}")
    child = scripts.process("child")
    scripts.process("shell").kill()
    assert scripts.finish(holder, child) == 128 + SIGKILL


@pytest.mark.slow
def test_a_daemon_outlives_a_successful_command_that_survived_ctrl_c(scripts):
    script = """
    trap 'touch interrupted' INT; note shell $$; until read _ < gate; do :; done
    sh -c "$work" daemon &
    """
    holder = scripts.start(script)
    scripts.process("shell")
    os.killpg(holder.pid, SIGINT)
    scripts.wait_for("interrupted")
    wait_for_a_lease_to_expire(scripts, 1)  # until pinwheel has handled its own SIGINT
    scripts.open_gate()
    assert scripts.finish(holder) == 0
    assert is_running(scripts.process("daemon"))
    assert not scripts.is_locked()


@pytest.mark.sampled(cases=1)
@needs_supervisor
@pytest.mark.parametrize("kill", [os.kill, os.killpg], ids=["process", "group"])
def test_the_tree_ends_if_pinwheel_is_killed(scripts, kill):
    holder = scripts.start(f"setsid {STUBBORN}", ttl=3)
    scripts.process("child")
    tree = psutil.Process(holder.pid).children(recursive=True)
    kill(holder.pid, SIGKILL)
    eventually(lambda: not any(map(is_running, tree)))


@needs_supervisor
@pytest.mark.slow
def test_the_tree_is_stopped_if_the_supervisor_is_killed(scripts):
    holder = scripts.start(f"note supervisor $PPID; {BACKUP}")
    child = scripts.process("child")
    wait_for_a_lease_to_expire(scripts, 1)  # pinwheel has then polled the tree
    scripts.process("supervisor").kill()
    assert scripts.finish(holder, child) == 128 + SIGKILL


@needs_supervisor
def test_orphans_do_not_remain_as_zombies(scripts):
    holder = scripts.start(f"for i in 1 2 3 4 5; do (true &); done; {BACKUP}")
    scripts.process("child")
    (supervisor,) = psutil.Process(holder.pid).children()
    eventually(lambda: len(supervisor.children()) == 1)


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("kill", ["kill $PPID", "sh -c 'kill $0' $PPID"])
def test_a_script_can_signal_pinwheel_as_its_parent(scripts, kill):
    holder = scripts.start(f'sh -c "$work" child & read _ < gate; {kill}; wait')
    child = scripts.process("child")
    scripts.open_gate()
    assert scripts.finish(holder, child) == 128 + SIGTERM


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("program", [(PINWHEEL,), FROZEN], ids=["supervised", "frozen"])
def test_only_the_commands_processes_are_signaled(scripts, program):
    """The bystander is a child of pinwheel in its process group, like a ``cluster`` member."""
    wrapper = ("sh", "-c", PRELUDE + 'sh -c "$work" bystander & exec "$@"', "sh")
    holder = scripts.start(BACKUP, program=(*wrapper, *program))
    bystander, child = scripts.process("bystander"), scripts.process("child")
    holder.terminate()
    assert scripts.finish(holder, child) == 128 + SIGTERM
    assert is_running(bystander)


def test_nohup_protects_pinwheel_and_its_command(scripts):
    holder = scripts.start("touch started; read _ < gate; exit 7", program=("nohup", PINWHEEL))
    scripts.wait_for("started")
    os.killpg(holder.pid, SIGHUP)
    scripts.open_gate()
    assert scripts.finish(holder) == 7


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize(
    ("kill", "number"),
    [(os.kill, SIGTERM), (os.killpg, SIGTERM), (os.kill, SIGHUP)],
    ids=["sigterm", "group", "hangup"],
)
def test_once_does_not_record_a_signaled_run_that_exits_with_0(scripts, pinwheel, kill, number):
    holder = scripts.start(GRACEFUL, verb="once")
    scripts.wait_for("started")
    kill(holder.pid, number)
    assert scripts.finish(holder) == 128 + SIGTERM
    assert pinwheel("once", "--period=today", "job", "echo", "ran").out == "ran\n"


def test_once_stops_the_rest_of_a_run_that_exits_with_0_after_ctrl_c(scripts, pinwheel):
    holder = scripts.start("""trap 'exit 0' INT; sh -c "$work" child & wait""", verb="once")
    child = scripts.process("child")
    os.killpg(holder.pid, SIGINT)
    assert scripts.finish(holder, child) == -SIGINT
    assert pinwheel("once", "--period=today", "job", "echo", "ran").out == "ran\n"


def test_once_repeats_a_run_that_exits_with_0_after_a_lost_lock(scripts):
    holder = scripts.start(f"test -e started && exit 7; {GRACEFUL}", verb="once")
    scripts.wait_for("started")
    scripts.lose_lock()
    assert scripts.finish(holder) == 7


def test_lock_fails_if_its_command_exits_with_0_after_a_lost_lock(scripts):
    holder = scripts.start(GRACEFUL)
    scripts.wait_for("started")
    scripts.lose_lock()
    assert scripts.finish(holder) == 1
    assert holder.stderr.readlines()[-1].startswith(b"Error: job/")


def test_once_does_not_restart_after_sigterm_and_a_lost_lock(scripts):
    script = """trap 'touch cleaning; read _ < gate; exit 3' TERM; sh -c "$work" child & wait"""
    holder = scripts.start(script, verb="once")
    scripts.process("child")
    holder.terminate()
    scripts.wait_for("cleaning")
    scripts.lose_lock()
    eventually(lambda: b"was lost" in holder.stderr.readline())
    scripts.open_gate()
    assert scripts.finish(holder) == 128 + SIGTERM


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize(
    ("words", "prefix", "number"),
    [
        (["lock", "job"], "job/", SIGHUP),
        (["elect", "job", "me"], "job/", SIGQUIT),
        (["once", "job", "true"], "job.once/turn/", SIGHUP),
    ],
    ids=["lock", "elect", "once"],
)
def test_a_signal_withdraws_a_waiting_claim(scripts, words, prefix, number):
    with scripts.etcd.lock(prefix.rstrip("/")):
        waiting = scripts.spawn([PINWHEEL, *words])
        eventually(lambda: len(scripts.etcd.get_prefix(prefix)) == 2)
        waiting.send_signal(number)
        assert scripts.finish(waiting) == 128 + number
        assert len(scripts.etcd.get_prefix(prefix)) == 1


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize(
    ("words", "number"),
    [(["lock", "job"], SIGQUIT), (["elect", "job", "me"], SIGHUP)],
    ids=["lock", "elect"],
)
def test_a_signal_releases_a_claim_without_a_command(scripts, words, number):
    holder = scripts.spawn([PINWHEEL, *words], stdout=subprocess.PIPE)
    assert holder.stdout.readline().startswith(b"job/")
    holder.send_signal(number)
    assert scripts.finish(holder) == 0
    assert not scripts.is_locked()
