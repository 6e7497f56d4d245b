"""Transports that hold a turn around each attempt of an SDK, until its body has ended.

SDKs use httpx or its fork httpx2, and each accepts only its own classes. So a transport takes them from the
library that has made the request.
"""

import math
import sys
from collections.abc import Callable
from contextlib import (
    AbstractAsyncContextManager,
    AbstractContextManager,
    AsyncExitStack,
    ExitStack,
)
from functools import cache
from typing import Any

import httpx

from ._body import AsyncBody, Body
from ._hold import Hold
from ._tokens import Tokens

Estimate = Callable[[bytes], float]


def _library_of(request: httpx.Request) -> Any:
    fork = sys.modules.get("httpx2")
    return fork if fork and isinstance(request, fork.Request) else httpx


def _settings(library: Any, base: Any) -> dict[str, Any]:
    """Those of the client that sends. Unlike a transport, it knows the proxies in the environment."""
    # A call that has its turn must not wait for a connection.
    return {"transport": base, "limits": library.Limits(max_connections=None, max_keepalive_connections=None)}


class Transport:
    def __init__(
        self, hold: Callable[[int], AbstractContextManager[Hold]], estimate: Estimate | None, base: Any
    ) -> None:
        self._hold = hold
        self._estimate = estimate
        self._base = base
        self._sender: Any = None

    def handle_request(self, request: httpx.Request) -> httpx.Response:
        library = _library_of(request)
        self._sender = self._sender or library.Client(**_settings(library, self._base))
        estimate = None
        if self._estimate and request.method == "POST":
            estimate = math.ceil(self._estimate(request.read()))
        with ExitStack() as turn:
            hold = turn.enter_context(self._hold(1 if estimate is None else estimate))
            response = self._sender.send(request, stream=True)
            turn.callback(response.close)
            return _wrap(library, response, hold, estimate, turn.pop_all())

    def close(self) -> None:
        sender, self._sender = self._sender, None
        if sender:
            sender.close()

    def __enter__(self) -> Transport:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class AsyncTransport:
    def __init__(
        self, hold: Callable[[int], AbstractAsyncContextManager[Hold]], estimate: Estimate | None, base: Any
    ) -> None:
        self._hold = hold
        self._estimate = estimate
        self._base = base
        self._sender: Any = None

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        library = _library_of(request)
        self._sender = self._sender or library.AsyncClient(**_settings(library, self._base))
        estimate = None
        if self._estimate and request.method == "POST":
            estimate = math.ceil(self._estimate(await request.aread()))
        async with AsyncExitStack() as turn:
            hold = await turn.enter_async_context(self._hold(1 if estimate is None else estimate))
            response = await self._sender.send(request, stream=True)
            turn.push_async_callback(response.aclose)
            return _wrap(library, response, hold, estimate, turn.pop_all())

    async def aclose(self) -> None:
        sender, self._sender = self._sender, None
        if sender:
            await sender.aclose()

    async def __aenter__(self) -> AsyncTransport:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()


def _wrap(
    library: Any, response: httpx.Response, hold: Hold, estimate: int | None, turn: Any
) -> httpx.Response:
    """Returns a response whose end is that of the turn. It is decompressed if its tokens count."""
    # Other methods only read the usage of an earlier call.
    tokens = Tokens(estimate, response) if response.request.method == "POST" else None
    headers = response.headers.copy()
    if tokens and headers.pop("content-encoding", None):
        headers.pop("content-length", None)
    body = _body_class(library, isinstance(turn, AsyncExitStack))(response, hold, tokens, turn)
    wrapped: httpx.Response = library.Response(
        response.status_code, headers=headers, stream=body, extensions=response.extensions
    )
    return wrapped


@cache
def _body_class(library: Any, is_async: bool) -> type:
    return type(
        "Body", (AsyncBody, library.AsyncByteStream) if is_async else (Body, library.SyncByteStream), {}
    )
