"""A random search for client bugs in the simulation. See README.md in this directory."""
