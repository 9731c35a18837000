"""The interceptor chain, through which every call passes::

    namespace > user (per call) > exactly-once > telemetry > racing and retry > auth
              > monotonic reads > pick > token check > user (per attempt) > send

:class:`.Caller` builds the chain, and leaves out the interceptors that a client does not need.
This module exports what an application needs to write its own.
"""

from ...http2.delivery import Delivery
from ...protos.errors import Code
from ..runtime.flow import AttemptCancelled, AttemptFailed, Flow
from .api import Interceptor, Proceed
from .call import Call
from .options import CallOptions

__all__ = [
    "AttemptCancelled",
    "AttemptFailed",
    "Call",
    "CallOptions",
    "Code",
    "Delivery",
    "Flow",
    "Interceptor",
    "Proceed",
]
