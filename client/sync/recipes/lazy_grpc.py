# Generated from client/aio/recipes/lazy_grpc.py by client/regenerate.py: edit that file.
"""The names that ``grpc_channel()`` imports on first use, because grpcio is slow to import."""

from typing import TYPE_CHECKING

from ....base.lazy import lazy_attributes

if TYPE_CHECKING:
    from grpc import ChannelCredentials as ChannelCredentials

    from ..drivers.service_channel import ServiceChannel as ServiceChannel
else:
    __getattr__, __dir__ = lazy_attributes(
        __name__,
        {
            "ChannelCredentials": "grpc",
            "ServiceChannel": "..drivers.service_channel",
        },
    )

__generated__ = True  # for runtime/reentrancy.py
