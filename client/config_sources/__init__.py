"""The places that a client's settings come from, and the rules for combining them."""
