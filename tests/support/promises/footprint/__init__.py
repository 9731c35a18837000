"""The measurement of what everyday applications make the client do; see test_footprint.py."""
