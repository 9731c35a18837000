"""The ``migrate`` command, which replaces the members of a running cluster one at a time."""
