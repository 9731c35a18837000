"""``migrate``: replaces the members of a running cluster, one by one."""
