"""Transports that hold a turn around each attempt of an SDK, until its body has ended.

SDKs use httpx or its fork httpx2, and each accepts only its own classes. So a transport takes them from the
library that has made the request.
"""

import sys
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import (
    AbstractAsyncContextManager,
    AbstractContextManager,
    AsyncExitStack,
    ExitStack,
    suppress,
)
from functools import cache
from typing import Any

import httpx

from ._hold import Hold
from ._tokens import Tokens

Estimate = Callable[[bytes], int]


def _library_of(request: httpx.Request) -> Any:
    fork = sys.modules.get("httpx2")
    return fork if fork and isinstance(request, fork.Request) else httpx


def _limits(library: Any) -> Any:
    """A call that has its turn must not wait for a connection."""
    return library.Limits(max_connections=None, max_keepalive_connections=None)


class Transport(httpx.BaseTransport):
    def __init__(
        self, hold: Callable[[int], AbstractContextManager[Hold]], estimate: Estimate | None, base: Any
    ) -> None:
        self._hold = hold
        self._estimate = estimate
        self._base = base

    def handle_request(self, request: httpx.Request) -> httpx.Response:
        library = _library_of(request)
        self._base = self._base or library.HTTPTransport(limits=_limits(library))
        cost = self._estimate(request.read()) if self._estimate else 1
        with ExitStack() as turn:
            hold = turn.enter_context(self._hold(cost))
            response = self._base.handle_request(request)
            turn.callback(response.close)
            return _wrap(library, response, hold, Tokens(cost) if self._estimate else None, turn.pop_all())

    def close(self) -> None:
        if self._base:
            self._base.close()


class AsyncTransport(httpx.AsyncBaseTransport):
    def __init__(
        self, hold: Callable[[int], AbstractAsyncContextManager[Hold]], estimate: Estimate | None, base: Any
    ) -> None:
        self._hold = hold
        self._estimate = estimate
        self._base = base

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        library = _library_of(request)
        self._base = self._base or library.AsyncHTTPTransport(limits=_limits(library))
        cost = self._estimate(await request.aread()) if self._estimate else 1
        async with AsyncExitStack() as turn:
            hold = await turn.enter_async_context(self._hold(cost))
            response = await self._base.handle_async_request(request)
            turn.push_async_callback(response.aclose)
            return _wrap(library, response, hold, Tokens(cost) if self._estimate else None, turn.pop_all())

    async def aclose(self) -> None:
        if self._base:
            await self._base.aclose()


def _wrap(
    library: Any, response: httpx.Response, hold: Hold, tokens: Tokens | None, turn: Any
) -> httpx.Response:
    """Returns a response whose end is that of the turn. It is decompressed if its tokens count."""
    headers = response.headers.copy()
    if tokens and headers.pop("content-encoding", None):
        headers.pop("content-length", None)
    body = _body_class(library)(response, hold, tokens, turn)
    wrapped: httpx.Response = library.Response(
        response.status_code, headers=headers, stream=body, extensions=response.extensions
    )
    return wrapped


@cache
def _body_class(library: Any) -> type:
    return type("Body", (_Body, library.SyncByteStream, library.AsyncByteStream), {})


class _Body:
    def __init__(self, response: Any, hold: Hold, tokens: Tokens | None, turn: Any) -> None:
        self._response = response
        self._hold = hold
        self._tokens = tokens
        self._turn = turn
        self._complete = False

    def __iter__(self) -> Iterator[bytes]:
        try:
            for chunk in self._response.iter_bytes() if self._tokens else self._response.stream:
                yield self._note(chunk)
            self._complete = True
        finally:
            self.close()

    async def __aiter__(self) -> AsyncIterator[bytes]:
        try:
            async for chunk in self._response.aiter_bytes() if self._tokens else self._response.stream:
                yield self._note(chunk)
            self._complete = True
        finally:
            await self.aclose()

    def close(self) -> None:
        self._report()
        self._turn.close()

    async def aclose(self) -> None:
        self._report()
        await self._turn.aclose()

    def _note(self, chunk: bytes) -> bytes:
        if self._tokens:
            self._tokens.read(chunk)
        return chunk

    def _report(self) -> None:
        if self._tokens:
            with suppress(RuntimeError):  # the end of the event loop may have settled the hold
                self._hold.report(cost=self._tokens.cost(complete=self._complete))
            self._tokens = None
