"""A driver for tooz, OpenStack's coordination library: ``etcd-pinwheel://``.

tooz loads the driver through an entry point. Groups and exclusive locks use the same keys as tooz's
etcd3gw driver, so a deployment can switch drivers one process at a time::

    tooz/groups/<group>/            a group
    tooz/groups/<group>/<member>    a member's capabilities, attached to its coordinator's lease
    tooz/leaders/<group>            the leader's ID, attached to the same lease
    tooz/locks/<name>/<lease>       a claim in a lock's wait queue
    /tooz/locks<name>               the holder of an exclusive lock, attached to its claim's lease
    tooz/once/                      exactly-once markers
"""

from .driver import PinwheelDriver

__all__ = ["PinwheelDriver"]
