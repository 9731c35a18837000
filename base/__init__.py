"""The modules that all other packages share. None of them is public."""

__version__ = "1.1.0"
