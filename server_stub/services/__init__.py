"""A member's services: proposals, reads, leases, membership changes and learner promotion.

Start at proposals.py, which every write goes through. learner_promotion.py promotes learners,
either on request or when automatic_promotion.py decides to.
"""
