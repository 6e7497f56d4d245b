"""The result of Client.hold."""

import inspect
from collections.abc import Callable
from contextlib import AbstractContextManager
from functools import wraps
from types import TracebackType
from typing import Any, TypeVar, cast

from ._hold import Hold

Function = TypeVar("Function", bound=Callable[..., Any])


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

    def __call__(self, function: Function) -> Function:
        if inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function):
            raise TypeError(f"{function!r} is async, so it would run after its hold: use AsyncClient.hold")

        def call(*args: Any, **kwargs: Any) -> Any:
            with self._make():
                return function(*args, **kwargs)

        def generate(*args: Any, **kwargs: Any) -> Any:
            with self._make():
                return (yield from function(*args, **kwargs))

        return cast(Function, wraps(function)(generate if inspect.isgeneratorfunction(function) else call))
