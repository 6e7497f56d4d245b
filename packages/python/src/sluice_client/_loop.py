"""What an AsyncClient has in each event loop."""

import asyncio
from collections.abc import AsyncIterator
from weakref import WeakValueDictionary

import httpx

from ._idle import Idle

# The calls without a wait that run at once. Otherwise a flood would overload this process, and its calls
# would time out and fail open.
MAX_PARALLEL = 16


class InLoop:
    """Connections, semaphores and tasks work only in the loop that has made them."""

    def __init__(self) -> None:
        self.idle = Idle(httpx.AsyncHTTPTransport)
        self.places = asyncio.Semaphore(MAX_PARALLEL)
        self.lines: WeakValueDictionary[str, asyncio.Semaphore] = WeakValueDictionary()
        self.settlements: set[asyncio.Task[None]] = set()
        self.lifetime = self._until_shutdown()

    async def _until_shutdown(self) -> AsyncIterator[None]:
        """asyncio.run ends each generator that has begun, so the connections close with their loop."""
        try:
            yield
        finally:
            await self.aclose()

    async def aclose(self) -> None:
        await asyncio.gather(*self.settlements, return_exceptions=True)
        self.idle.discard_all()
        await self.close_outdated()

    async def close_outdated(self) -> None:
        while transport := self.idle.next_to_close():
            await transport.aclose()


class Loops:
    """The event loops that use a client, possibly in several threads."""

    def __init__(self) -> None:
        self._all: dict[asyncio.AbstractEventLoop, InLoop] = {}

    async def current(self) -> InLoop:
        """It never suspends, so a cancellation cannot interrupt it."""
        loop = asyncio.get_running_loop()
        if loop not in self._all:
            for other in list(self._all):
                if other.is_closed():
                    self._all.pop(other, None)
            self._all[loop] = InLoop()
            await anext(self._all[loop].lifetime)
        return self._all[loop]
