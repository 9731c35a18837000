"""The permissions of the files and directories that a member creates."""

from typing import Final

FILE_MODE: Final = 0o600
DIRECTORY_MODE: Final = 0o700
