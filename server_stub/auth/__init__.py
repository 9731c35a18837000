"""Users, roles, permissions and tokens, without I/O.

:mod:`.store` applies auth entries and holds the resulting state. :mod:`.authorizer` checks requests
against that state. :mod:`.tokens` and :mod:`.jwt_tokens` map tokens to users.
"""
