"""``pinwheel failover``: measure clients against your own cluster while you inject a fault."""
