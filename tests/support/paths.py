"""Locations in the repository."""

from pathlib import Path

ROOT = Path(__file__).parents[2]
DATA = ROOT / "tests" / "data"
PROMISES = ROOT / "tests" / "promises"
"""The frozen APIs, applications and data of earlier releases."""
