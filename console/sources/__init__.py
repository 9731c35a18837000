"""Sources: background tasks that keep data from etcd up to date for open pages.

All pages of a user share a source. source.py starts it on first use and stops it when idle.
"""
