"""Ask a Sluice pool whether a request may pass, or wait for its turn."""

from ._async import AsyncClient
from ._blocking import Client
from ._errors import DeniedError, RejectedError, SluiceError, UnavailableError, UnknownDomainError
from ._fake import FakeAsyncClient, FakeCall, FakeClient
from ._hold import Hold
from ._tls import TLSFiles
from ._types import Balance, Decision, Request

__all__ = [
    "AsyncClient",
    "Balance",
    "Client",
    "Decision",
    "DeniedError",
    "FakeAsyncClient",
    "FakeCall",
    "FakeClient",
    "Hold",
    "RejectedError",
    "Request",
    "SluiceError",
    "TLSFiles",
    "UnavailableError",
    "UnknownDomainError",
]
