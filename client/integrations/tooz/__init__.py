"""A driver for tooz, OpenStack's library for coordination: ``etcd-pinwheel://``.

tooz finds it by its entry point. Groups and exclusive locks have the keys that tooz's etcd3gw
driver gives them, so a deployment can change from one to the other a process at a time::

    tooz/groups/<group>/            a group
    tooz/groups/<group>/<member>    a member, with its capabilities, on the lease of its coordinator
    tooz/leaders/<group>            the leader's id, on the same lease
    tooz/locks/<name>/<lease>       the queue of a lock
    /tooz/locks<name>               the holder of an exclusive lock, on the lease of its claim
    tooz/once/                      the markers of exactly-once writes
"""

from .driver import PinwheelDriver

__all__ = ["PinwheelDriver"]
