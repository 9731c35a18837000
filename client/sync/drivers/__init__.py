"""The parts of the client that are specific to threads. Unlike the rest, they are not generated."""
