"""The modules that all other packages share. None of them is public."""

__version__ = "2.0.0.dev0"
