"""The results of Client.hold and AsyncClient.hold."""

import inspect
from collections.abc import Callable
from contextlib import AbstractAsyncContextManager, AbstractContextManager, aclosing
from functools import wraps
from types import TracebackType
from typing import Any, cast

from ._hold import Hold


class Holding:
    """A context manager for one block, or a decorator that makes a hold for each call."""

    def __init__(self, make: Callable[[], AbstractContextManager[Hold]]) -> None:
        self._make = make
        self._block = make()

    def __enter__(self) -> Hold:
        return self._block.__enter__()

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._block.__exit__(kind, error, trace)

    def __call__[Function: Callable[..., Any]](self, function: Function) -> Function:
        mistake = f"{function!r} is async, so it would run after its hold: use AsyncClient.hold"
        if inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function):
            raise TypeError(mistake)

        def call(*args: Any, **kwargs: Any) -> Any:
            with self._make():
                result = function(*args, **kwargs)
            if inspect.iscoroutine(result) or inspect.isasyncgen(result):  # another decorator has hidden that
                raise TypeError(mistake)
            return result

        def generate(*args: Any, **kwargs: Any) -> Any:
            with self._make():
                return (yield from function(*args, **kwargs))

        return cast(Function, wraps(function)(generate if inspect.isgeneratorfunction(function) else call))


class AsyncHolding:
    """Holding for asyncio."""

    def __init__(self, make: Callable[[], AbstractAsyncContextManager[Hold]]) -> None:
        self._make = make
        self._block = make()

    async def __aenter__(self) -> Hold:
        return await self._block.__aenter__()

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        await self._block.__aexit__(kind, error, trace)

    def __call__[Function: Callable[..., Any]](self, function: Function) -> Function:
        async def call(*args: Any, **kwargs: Any) -> Any:
            async with self._make():
                return await function(*args, **kwargs)

        async def generate(*args: Any, **kwargs: Any) -> Any:
            async with self._make(), aclosing(function(*args, **kwargs)) as items:
                async for item in items:
                    yield item

        return cast(Function, wraps(function)(generate if inspect.isasyncgenfunction(function) else call))
