"""Availability of a cluster while a member is added as a voter or as a learner."""
