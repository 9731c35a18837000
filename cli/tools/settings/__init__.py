"""``pinwheel settings``: dynamic configuration from the command line."""
