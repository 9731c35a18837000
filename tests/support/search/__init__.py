"""A random search for client bugs in the simulation. See docs/development/search.md."""
