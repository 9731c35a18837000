"""A read-only copy of a backend, such as one received from another member."""

from pathlib import Path
from typing import Any, Self

import lmdb

from ..mvcc.backend import Bucket
from .lmdb_file import BackendError, CommittedRows


class ReadOnlyBackend(CommittedRows):
    """A context manager for blocking reads of a backend file, from a single thread."""

    def __init__(self, path: Path) -> None:
        """Open the copy at `path`. Raises ``BackendError``."""
        self.path = path
        try:
            self._file: Any = lmdb.open(
                str(path), subdir=False, readonly=True, lock=False, max_dbs=len(Bucket)
            )
            try:
                databases = {
                    bucket: self._file.open_db(bucket.encode(), create=False) for bucket in Bucket
                }
                super().__init__(self._file.begin(), databases)
            except BaseException:
                self._file.close()
                raise
        except lmdb.Error as error:
            raise BackendError(path, f"cannot be read: {error}") from error

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._reader.abort()
        self._file.close()
