"""Plugins for other projects: settings sources, a tooz driver and a torchrun backend."""
