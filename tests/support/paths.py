"""Locations in the repository."""

from pathlib import Path

ROOT = Path(__file__).parents[2]
DATA = ROOT / "tests" / "data"
PROMISES = ROOT / "tests" / "promises"
"""The last release's API and applications, and the stored data of every release."""
