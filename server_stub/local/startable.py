"""The context manager protocol shared by members and clusters."""

from abc import ABC, abstractmethod
from types import TracebackType
from typing import Self


class Startable(ABC):
    """A context manager that starts on entry, and closes on exit or after a failed start."""

    def __enter__(self) -> Self:
        try:
            return self.start()
        except BaseException:
            self.close()
            raise

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self.close()

    @abstractmethod
    def start(self) -> Self:
        """Start the resource and wait until it is ready."""

    @abstractmethod
    def close(self) -> None:
        """Stop the resource and delete everything that it created."""
