"""Parsers for YAML and JSON files, shared by the client's settings and dynamic configuration."""
