"""Users, roles, permissions and tokens, without I/O.

:mod:`.store` has who may do what, as the log made it; :mod:`.authorizer` compares requests with it;
:mod:`.tokens` has who is logged in.
"""
