"""The experiments behind the pages in docs/operations/."""
