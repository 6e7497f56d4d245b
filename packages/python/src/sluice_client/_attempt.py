"""One attempt under asyncio, with a timeout that a blocked event loop cannot trigger."""

import asyncio
from collections.abc import Callable

import httpx

from ._call import Call, Result

# The timeout passes in this many steps. A blocked loop uses up only one of them, however long it is blocked.
# With one timer, slow code of the application would look like an outage, and calls would fail open.
STEPS = 50

# How long a cancelled attempt goes on, in seconds. Its answer may have arrived, with a hold to return.
LAST_LOOK = 0.05


async def attempt(transport: httpx.AsyncHTTPTransport, call: Call) -> Result:
    """Sends the next request of a call."""
    sent = asyncio.Event()

    async def trace(event: str, _: object) -> None:
        if event.endswith("send_request_headers.started"):
            sent.set()

    def may_be_queued() -> bool:
        return sent.is_set() and call.attempt_wait > 0

    request = call.request()
    request.extensions = {"trace": trace}  # in place of the timeouts of httpx
    exchange = asyncio.create_task(_exchange(transport, request))
    try:
        await _wait_in_steps(exchange, call.pool.timeout, until=may_be_queued)
        if may_be_queued():  # with steps, many waiting calls would keep the loop busy
            await asyncio.wait([exchange], timeout=call.pool.timeout + call.attempt_wait)
            await _wait_in_steps(exchange, call.pool.timeout)
    except asyncio.CancelledError:
        if sent.is_set():
            await asyncio.wait([exchange], timeout=LAST_LOOK)
        if exchange.done() and not exchange.cancelled():
            call.unclaimed = exchange.result()
        raise
    finally:
        while exchange.cancel():  # anyio can swallow a cancellation while it connects
            await asyncio.wait([exchange], timeout=call.pool.timeout / STEPS)
    if not exchange.cancelled():
        return exchange.result()
    if sent.is_set():
        return httpx.ReadTimeout("timed out")
    return httpx.ConnectTimeout("timed out")


async def _wait_in_steps(
    exchange: asyncio.Task[Result], seconds: float, until: Callable[[], bool] = lambda: False
) -> None:
    for _ in range(STEPS):
        if exchange.done() or until():
            return
        await asyncio.wait([exchange], timeout=seconds / STEPS)


async def _exchange(transport: httpx.AsyncHTTPTransport, request: httpx.Request) -> Result:
    try:
        response = await transport.handle_async_request(request)
        await response.aread()
    except httpx.TransportError as error:
        return error
    except OSError as error:  # httpx passes some errors of TLS on
        wrapped = httpx.ReadError(str(error))
        wrapped.__cause__ = error
        return wrapped
    return response
