"""An application that never cancels work. It counts its requests in the file LEDGER."""

import asyncio
import importlib
import os
import time
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import contextmanager
from typing import Any

ledger = os.open(os.environ["LEDGER"], os.O_WRONLY | os.O_APPEND | os.O_CREAT)


@contextmanager
def counted(client: str) -> Iterator[None]:
    os.write(ledger, f"+{client}\n".encode())
    try:
        yield
    finally:
        os.write(ledger, f"-{client}\n".encode())


def wsgi(environ: dict[str, str], start_response: Callable[..., object]) -> list[bytes]:
    _, _, client, seconds = environ["PATH_INFO"].split("/")
    with counted(client):
        time.sleep(float(seconds))
    start_response("200 OK", [])
    return [b"done"]


def asgi() -> Any:
    """Returns the application for uvicorn. With SLUICE_URL, it extends the example of the guide."""
    from anyio import CancelScope  # here, so that the workers of gunicorn stay small
    from fastapi import APIRouter, FastAPI
    from fastapi.responses import StreamingResponse

    router: APIRouter = importlib.import_module("guide").limited if os.environ["SLUICE_URL"] else APIRouter()

    @router.get("/job/{client}/{seconds}")
    async def work(client: str, seconds: float) -> None:
        with counted(client), CancelScope(shield=True):
            await asyncio.sleep(seconds)

    @router.get("/stream/{client}/{seconds}")
    async def stream(client: str, seconds: float) -> StreamingResponse:
        async def chunks() -> AsyncIterator[bytes]:
            yield b"begun"
            await work(client, seconds)
            yield b"done"

        return StreamingResponse(chunks())

    app = FastAPI()
    app.include_router(router)
    return app
