"""Ask a Sluice pool whether a request may pass, or wait for its turn."""

from ._async import AsyncClient
from ._blocking import Client
from ._errors import DeniedError, RejectedError, SluiceError, UnavailableError, UnknownDomainError
from ._hold import Hold
from ._types import Decision, Request

__all__ = [
    "AsyncClient",
    "Client",
    "Decision",
    "DeniedError",
    "Hold",
    "RejectedError",
    "Request",
    "SluiceError",
    "UnavailableError",
    "UnknownDomainError",
]
