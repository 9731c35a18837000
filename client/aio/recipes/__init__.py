"""The recipes: service discovery, dynamic configuration, job queues, barriers and mirrors."""

# Recipes write with retry="exactly_once", and one that exists must not depend on a later import
from ...interceptors import exactly_once as _  # noqa: F401
