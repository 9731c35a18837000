"""The sources of a client's settings, and their precedence."""
