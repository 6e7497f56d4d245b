"""The client for asyncio."""

import asyncio
import ssl
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from weakref import WeakValueDictionary

import httpx

from ._attempt import attempt
from ._call import REUSED, Call, Pool, Result
from ._decide import Decide
from ._hold import Hold, Renew, Reservation, Settle
from ._types import Decision, Request

# The calls without a wait that run at once. Otherwise a flood would overload this process, and its calls
# would time out and fail open.
MAX_PARALLEL = 16

# The equal calls that wait at the pool, each on a connection. Further ones wait in this process.
MAX_WAITING = 32


class AsyncClient:
    """Client for the tasks of one event loop, with the same arguments. Cancel a task to end its wait."""

    def __init__(
        self,
        url: str | None = None,
        *,
        token_file: str | Path | None = None,
        timeout: float = 1.5,
        tls: ssl.SSLContext | None = None,
    ) -> None:
        self._pool = Pool(url, token_file, timeout)
        self._tls = tls or ssl.create_default_context()
        self._reused = httpx.AsyncHTTPTransport(verify=self._tls, limits=REUSED)
        self._places = asyncio.Semaphore(MAX_PARALLEL)
        self._lines: WeakValueDictionary[str, asyncio.Semaphore] = WeakValueDictionary()
        self._settlements: set[asyncio.Task[None]] = set()

    async def check(
        self,
        domain: str,
        request: Request | None = None,
        *,
        cost: int = 1,
        wait: float = 0,
        fail_open: bool | None = None,
    ) -> Decision:
        """See Client.check."""
        call = Decide(self._pool, domain, request, cost, wait, fail_open)
        await self._decide(call)
        return call.decision

    @asynccontextmanager
    async def hold(
        self,
        domain: str,
        request: Request | None = None,
        *,
        cost: int = 1,
        wait: float = 0,
        fail_open: bool | None = None,
        expires_after: float = 30,
    ) -> AsyncIterator[Hold]:
        """See Client.hold. The renewals need the event loop, so do not block it."""
        call = Decide(self._pool, domain, request, cost, wait, fail_open, expires_after)
        await self._decide(call)
        reservation = Reservation(call, expires_after)
        if not reservation.id:
            yield Hold(reservation)
            return
        renewals = asyncio.create_task(self._renew(reservation))
        try:
            yield Hold(reservation)
        except (asyncio.CancelledError, asyncio.TimeoutError, TimeoutError):
            if wait > 0:
                reservation.abandon()
            raise
        finally:
            reservation.end()
            renewals.cancel()
            settlement = asyncio.create_task(self._run(Settle(reservation)))
            self._settlements.add(settlement)
            settlement.add_done_callback(self._settlements.discard)
            await asyncio.shield(settlement)  # the slots must return even if this task is cancelled

    async def aclose(self) -> None:
        """Waits for the last settlements, and closes the connections."""
        await asyncio.gather(*self._settlements, return_exceptions=True)
        await self._reused.aclose()

    async def __aenter__(self) -> "AsyncClient":
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    async def _decide(self, call: Decide) -> None:
        if call.waits:
            await self._decide_in_line(call)
        else:
            await self._decide_soon(call)

    async def _decide_in_line(self, call: Decide) -> None:
        line = self._lines.setdefault(call.identity(), asyncio.Semaphore(MAX_WAITING))
        try:
            await asyncio.wait_for(line.acquire(), call.time_left())
        except asyncio.TimeoutError:
            await self._decide_soon(call)  # the pool knows which limit is to blame
            return
        try:
            await self._run(call)
        finally:
            line.release()

    async def _decide_soon(self, call: Decide) -> None:
        async with self._places:
            is_outage = self._pool.failures_in_a_row > MAX_PARALLEL
            if is_outage and call.time_left() == 0:  # otherwise the queue would only grow
                call.give_up("the calls before this one have failed")
            else:
                await self._run(call)

    async def _renew(self, reservation: Reservation) -> None:
        while not reservation.ended:
            await asyncio.sleep(reservation.renewal_interval)
            await self._run(Renew(reservation))

    async def _run(self, call: Call) -> None:
        while True:
            result = await self._send(call)
            pause = call.read(result)
            if pause is None:
                return
            await asyncio.sleep(pause)

    async def _send(self, call: Call) -> Result:
        if not call.waits:
            return await attempt(self._reused, call)
        # Each call of a shared transport takes time in proportion to the open connections.
        async with httpx.AsyncHTTPTransport(verify=self._tls) as own:
            return await attempt(own, call)
