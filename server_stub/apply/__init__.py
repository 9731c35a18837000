"""The state machine that applies log entries to a member's state.

Start at :mod:`.applier`. All code here is synchronous. Every member applies the same log and must
reach the same state, so a result may depend only on the entry and on the preceding state.
"""
