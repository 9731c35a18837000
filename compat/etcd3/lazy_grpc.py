"""Lazy imports from grpcio, which most applications never need to load."""

from typing import TYPE_CHECKING

from ...base.lazy import lazy_attributes

if TYPE_CHECKING:
    from grpc import CallCredentials as CallCredentials
    from grpc import Channel as Channel
    from grpc import ChannelCredentials as ChannelCredentials
    from grpc import RpcError as RpcError
    from grpc import insecure_channel as insecure_channel
    from grpc import metadata_call_credentials as metadata_call_credentials
    from grpc import secure_channel as secure_channel
    from grpc import ssl_channel_credentials as ssl_channel_credentials
else:
    _NAMES = (
        "CallCredentials",
        "Channel",
        "ChannelCredentials",
        "RpcError",
        "insecure_channel",
        "metadata_call_credentials",
        "secure_channel",
        "ssl_channel_credentials",
    )
    __getattr__, __dir__ = lazy_attributes(__name__, dict.fromkeys(_NAMES, "grpc"))
