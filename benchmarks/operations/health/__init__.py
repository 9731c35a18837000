"""Server metrics during faults, recorded for charts and for tests of the alert rules."""
