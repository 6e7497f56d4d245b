"""The errors of both clients."""

from collections.abc import Mapping
from typing import Any


class SluiceError(Exception):
    """The request must not go on. To refuse your own caller, send it `status` and `headers`."""

    def __init__(self, message: str, status: int = 500, headers: Mapping[str, str] | None = None) -> None:
        super().__init__(message)
        self.status = status
        self.headers = dict(headers or {})


class DeniedError(SluiceError):
    """A limit denies the request. Nothing was charged."""

    limit: str | None = None
    """The name of the limit, as POLICY/LIMIT."""

    retry_after: float | None = None
    """The seconds until the request may pass, or None if waiting does not help."""

    on_deny: Mapping[str, Any] | None = None
    """The `status`, `contentType` and `body` for your caller, if the limit has onDeny."""


class UnavailableError(SluiceError):
    """The limits cannot be checked now, and the call does not fail open."""


class UnknownDomainError(SluiceError):
    """No policy has the domain, and the call does not fail open."""


class RejectedError(SluiceError):
    """The call is invalid, or the credentials do not cover it."""
