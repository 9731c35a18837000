"""The streaming RPCs' common parts, and the streams that read a range or a snapshot.

stream.py has the base of the long-lived streams in the watch and lease packages, and its rules.
"""
