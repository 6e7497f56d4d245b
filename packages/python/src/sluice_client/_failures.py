"""Why an attempt has got no answer. Only an outage may fail open."""

import errno
import socket
import ssl
from collections.abc import Iterator

import httpx

SHORTAGES = {errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.ENOMEM}

# Some networks answer with EPERM for a Service without pods.
UNREACHABLE = {errno.EHOSTDOWN, errno.EHOSTUNREACH, errno.ENETDOWN, errno.ENETUNREACH, errno.EPERM}

CLOSED_TLS = (ssl.SSLEOFError, ssl.SSLZeroReturnError, ssl.SSLSyscallError)
CLOSED_STREAM = {"BrokenResourceError", "EndOfStream"}  # of anyio, which httpx uses under asyncio
OUTAGES = (httpx.TimeoutException, httpx.RemoteProtocolError, ConnectionError, TimeoutError, socket.gaierror)


class TLSRefusedError(httpx.TransportError):
    """This process and the pool do not accept each other's certificates or versions."""


def causes(error: BaseException | None) -> Iterator[BaseException]:
    """Yields an error, and those that the HTTP library has wrapped in it."""
    if error is None:
        return
    yield error
    wrapped = [error.__cause__, *error.args, *getattr(error, "exceptions", [])]
    for inner in wrapped:
        if isinstance(inner, BaseException):
            yield from causes(inner)


def is_outage(error: BaseException) -> bool:
    """Reports whether no enforcer was found, was reachable, answered in time, or kept its connection."""
    if isinstance(error, httpx.ConnectError | httpx.ConnectTimeout) and _lacks_sockets(error):
        return False
    return any(_shows_outage(cause) for cause in causes(error))


def _shows_outage(error: BaseException) -> bool:
    if isinstance(error, ssl.SSLError):
        return isinstance(error, CLOSED_TLS) or "UNEXPECTED_EOF" in str(error)
    if isinstance(error, OSError) and error.errno in UNREACHABLE:
        return True
    return isinstance(error, OUTAGES) or type(error).__name__ in CLOSED_STREAM


def tls_refusal(error: BaseException) -> TLSRefusedError | None:
    for cause in causes(error):
        if isinstance(cause, ssl.SSLError) and not _shows_outage(cause):
            return TLSRefusedError(str(cause))
    return None


def _lacks_sockets(error: BaseException) -> bool:
    """Reports whether this process can open no more connections."""
    try:
        socket.socket().close()  # a failed lookup of a name does not tell its cause
    except OSError as own:
        error = own
    return any(isinstance(cause, OSError) and cause.errno in SHORTAGES for cause in causes(error))
