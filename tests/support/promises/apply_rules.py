"""A request that shows which apply rules a cluster uses."""


def grant_twice(root, role, key):
    """Add a role that has three permissions under etcd's rules, and two under the legacy rules."""
    root.auth.add_role(role)
    root.auth.grant_permission(role, key, write=False)
    for _ in range(2):
        root.auth.grant_permission(role, key, prefix=True, write=True)
