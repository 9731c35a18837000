"""The client that sets up users and roles, and then keeps changing them."""

from typing import TYPE_CHECKING, Any

from .access import ROOT
from .workload import Client, Operation

if TYPE_CHECKING:
    from .world import RaftCluster

ALL_KEYS = {"key": b"k", "range_end": b"l", "permType": "READWRITE"}
ONE_KEY = {"key": b"k0", "permType": "READWRITE"}

SETUP: tuple[dict[str, Any], ...] = (
    {"auth_user_add": {"name": ROOT}},
    {"auth_user_grant_role": {"user": ROOT, "role": ROOT}},
    {"auth_role_add": {"name": "r0"}},
    {"auth_role_grant_permission": {"name": "r0", "perm": ONE_KEY}},
    {"auth_role_add": {"name": "r1"}},
    {"auth_role_grant_permission": {"name": "r1", "perm": ALL_KEYS}},
    {"auth_user_add": {"name": "u0"}},
    {"auth_user_grant_role": {"user": "u0", "role": "r0"}},
    {"auth_user_add": {"name": "u1"}},
    {"auth_user_grant_role": {"user": "u1", "role": "r1"}},
    {"auth_enable": {}},
)
"""The setup steps. Until they are complete, every request is allowed."""

CHANGES: tuple[dict[str, Any], ...] = (
    {"auth_user_delete": {"name": "u1"}},
    {"auth_user_add": {"name": "u1"}},
    {"auth_user_grant_role": {"user": "u1", "role": "r1"}},
    {"auth_user_revoke_role": {"name": "u1", "role": "r1"}},
    {"auth_user_grant_role": {"user": "u0", "role": "r1"}},
    {"auth_user_revoke_role": {"name": "u0", "role": "r1"}},
    {"auth_user_change_password": {"name": "u0"}},
    {"auth_role_revoke_permission": {"role": "r1", "key": b"k", "range_end": b"l"}},
    {"auth_role_grant_permission": {"name": "r1", "perm": ALL_KEYS}},
    {"auth_disable": {}},
    {"auth_enable": {}},
)


class Administrator(Client):
    """A client that makes sequential changes as root."""

    def __init__(self, world: RaftCluster) -> None:
        super().__init__(world, 80)
        self._set_up = 0
        """The number of completed setup steps."""

    def ended(self, operation: Operation, detail: str) -> None:
        """Continue with the next step, or retry one that may not have been applied."""
        if operation.outcome == "done" and self._set_up < len(SETUP):
            self._set_up += 1
        super().ended(operation, detail)

    def _draw(self) -> Operation:
        random = self.world.random
        if self._set_up < len(SETUP):
            return self._write(**SETUP[self._set_up])
        if not self.token and random.random() < 0.5:
            return self._log_in(ROOT)
        return self._write(**random.choice(CHANGES))
