"""A file size limit that makes writes fail, like a full disk."""

import resource
from contextlib import contextmanager


@contextmanager
def file_size_limit(size_bytes):
    """Limit every file of this process. In a fixture, it would break pytest's redirected output."""
    soft, hard = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (size_bytes, hard))
    try:
        yield
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, (soft, hard))
