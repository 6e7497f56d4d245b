"""The bodies of responses, which end their turns.

An SDK closes a stream that its caller has left only when the garbage collector finds it. So a body is read
ahead of its caller, and its turn ends when the vendor has sent all of it.
"""

import asyncio
import threading
import time
from collections import deque
from collections.abc import AsyncIterator, Iterator
from contextlib import AsyncExitStack, ExitStack
from typing import Any

from ._hold import Hold
from ._tokens import Tokens

READ_AHEAD = 16 * 1024 * 1024  # bytes
IDLE_TIME = 0.5  # seconds without a read, after which a thread reads ahead

_readers: set[asyncio.Task[None]] = set()  # an event loop keeps its tasks only weakly


class _Buffer:
    """The chunks that the caller has not read yet. One thread may add them while another takes them."""

    def __init__(self, hold: Hold, tokens: Tokens | None) -> None:
        self._hold = hold
        self._tokens = tokens
        self._added = 0
        self._taken = 0
        self.chunks: deque[bytes] = deque()
        self.error: Exception | None = None
        self.complete = False

    def add(self, chunk: bytes) -> None:
        if self._tokens:
            self._tokens.read(chunk)
        self._added += len(chunk)
        self.chunks.append(chunk)

    def take(self) -> bytes:
        chunk = self.chunks.popleft()
        self._taken += len(chunk)
        return chunk

    def is_full(self) -> bool:
        return self._added - self._taken >= READ_AHEAD

    def report(self) -> None:
        if self._tokens:
            self._hold.report(**self._tokens.report(complete=self.complete))


class Body:
    """The caller reads by itself as long as it keeps up, because nothing can interrupt another thread."""

    def __init__(self, response: Any, hold: Hold, tokens: Tokens | None, turn: ExitStack) -> None:
        self._source: Iterator[bytes] = response.iter_bytes() if tokens else iter(response.stream)
        self._buffer = _Buffer(hold, tokens)
        self._turn = turn
        self._reading = threading.Lock()
        self._ended = threading.Event()
        self._closed = False
        self._wanted_at = time.monotonic()
        threading.Thread(target=self._read_ahead, daemon=True).start()

    def __iter__(self) -> Iterator[bytes]:
        try:
            while not self._ended.is_set() or self._buffer.chunks:
                self._wanted_at = float("inf")
                if not self._buffer.chunks:
                    with self._reading:
                        if not self._buffer.chunks:
                            self._read()
                self._wanted_at = time.monotonic()
                if self._buffer.chunks:
                    yield self._buffer.take()
            if self._buffer.error:
                raise self._buffer.error
        finally:
            self.close()

    def close(self) -> None:
        self._closed = True
        if self._reading.acquire(blocking=False):  # otherwise the thread ends the turn after its read
            try:
                self._end()
            finally:
                self._reading.release()

    def _read_ahead(self) -> None:
        while not self._ended.is_set():
            is_idle = time.monotonic() > self._wanted_at + IDLE_TIME
            if self._closed or (is_idle and not self._buffer.is_full()):
                with self._reading:
                    self._read()
            else:
                self._ended.wait(IDLE_TIME)

    def _read(self) -> None:
        try:
            if not self._closed:
                self._buffer.add(next(self._source))
                return
        except StopIteration:
            self._buffer.complete = True
        except Exception as error:
            self._buffer.error = error
        self._end()

    def _end(self) -> None:
        if self._ended.is_set():
            return
        try:
            self._buffer.report()
            self._turn.close()
        finally:
            self._ended.set()


class AsyncBody:
    """A task reads all of it."""

    def __init__(self, response: Any, hold: Hold, tokens: Tokens | None, turn: AsyncExitStack) -> None:
        self._buffer = _Buffer(hold, tokens)
        self._has_news = asyncio.Event()
        self._has_room = asyncio.Event()
        self._is_reading = False
        self._closed = False
        self._reader = asyncio.create_task(
            self._read(response.aiter_bytes() if tokens else response.stream, turn)
        )
        self._reader.add_done_callback(lambda _: self._has_news.set())
        self._reader.add_done_callback(_readers.discard)
        _readers.add(self._reader)

    async def __aiter__(self) -> AsyncIterator[bytes]:
        try:
            while self._buffer.chunks or not self._reader.done():
                if self._buffer.chunks:
                    self._has_room.set()
                    yield self._buffer.take()
                else:
                    self._has_news.clear()
                    await self._has_news.wait()
            if self._buffer.error:
                raise self._buffer.error
        finally:
            self._stop()

    async def aclose(self) -> None:
        self._stop()
        await asyncio.wait([self._reader])

    def _stop(self) -> None:
        if self._is_reading and not self._closed:  # the settlement must not be cancelled
            self._reader.cancel()
        self._closed = True

    async def _read(self, source: AsyncIterator[bytes], turn: AsyncExitStack) -> None:
        self._is_reading = True
        try:
            if self._closed:
                return
            async for chunk in source:
                self._buffer.add(chunk)
                self._has_news.set()
                while self._buffer.is_full():
                    self._has_room.clear()
                    await self._has_room.wait()
            self._buffer.complete = True
        except Exception as error:
            self._buffer.error = error
        finally:
            self._is_reading = False
            self._buffer.report()
            await turn.aclose()
