"""Connections between their calls."""

import ssl

import httpx

# A stopping enforcer closes its idle connections after a second. A call on one of them would be lost.
ONE_CONNECTION = httpx.Limits(max_connections=1, keepalive_expiry=0.5)

MAX_IDLE = 32


class Idle[Transport: (httpx.HTTPTransport, httpx.AsyncHTTPTransport)]:
    """Gives each attempt a transport of its own. A shared one can close a connection that is in use.

    A waiting call gets a new connection. A stopping enforcer may close an old one just as the call is sent,
    and the client could not tell whether it was charged.
    """

    def __init__(self, kind: type[Transport]) -> None:
        self._kind: type[Transport] = kind
        self._free: list[tuple[Transport, ssl.SSLContext]] = []  # pop and append need no lock
        self._outdated: list[Transport] = []

    def take(self, tls: ssl.SSLContext, *, reuse: bool) -> Transport:
        while reuse and (free := _pop(self._free)):
            transport, its_tls = free
            if its_tls is tls:
                return transport
            self._outdated.append(transport)
        return self._kind(verify=tls, limits=ONE_CONNECTION)

    def put(self, transport: Transport, tls: ssl.SSLContext, *, reuse: bool) -> None:
        if reuse and len(self._free) < MAX_IDLE:
            self._free.append((transport, tls))
        else:
            self._outdated.append(transport)

    def discard_all(self) -> None:
        while free := _pop(self._free):
            self._outdated.append(free[0])

    def next_to_close(self) -> Transport | None:
        return _pop(self._outdated)


def _pop[Item](items: list[Item]) -> Item | None:
    try:
        return items.pop()
    except IndexError:
        return None
