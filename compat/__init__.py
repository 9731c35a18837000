"""The interfaces of other clients, on top of ``Client``: their programs go on running."""
