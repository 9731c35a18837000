"""A run's events arrive in order, and no signal can make the wait for them endless."""

import signal
import threading
import time

from etcd_pinwheel.cli.process_tree.inbox import Inbox
from etcd_pinwheel.cli.signals import handling


def take_during_a_signal(inbox, seconds, handler):
    sender = threading.Timer(0.05, signal.pthread_kill, (threading.get_ident(), signal.SIGUSR1))
    with handling({signal.SIGUSR1: handler}):
        sender.start()
        try:
            return list(inbox.take(seconds))
        finally:
            sender.join()


def test_all_items_are_taken_once_and_in_order():
    inbox = Inbox()
    for each in "abc":
        inbox.put(each)
    assert list(inbox.take(3600)) == ["a", "b", "c"]
    assert list(inbox.take(0)) == []


def test_an_item_from_a_signal_handler_ends_the_wait():
    inbox = Inbox()
    taken = take_during_a_signal(inbox, 3600, lambda number, _: inbox.put(number))
    assert taken == [signal.SIGUSR1]


def test_a_wait_ends_if_its_timeout_passes_during_a_signal():
    assert take_during_a_signal(Inbox(), 0.15, lambda *_: time.sleep(0.2)) == []
