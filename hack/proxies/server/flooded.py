"""The server with the Python package that make flood runs. It forwards admitted requests."""

import os

import httpx
from fastapi import FastAPI, Request, Response

from sluice_client import AsyncClient, SluiceError, TLSFiles

CA = os.environ["SSL_CERT_FILE"]
WAIT = float(os.environ["WAIT_SECONDS"])

app = FastAPI()
limits = AsyncClient(tls=TLSFiles(ca=CA) if CA else None)
application = httpx.AsyncClient(base_url=os.environ["APP_URL"], timeout=None, trust_env=False)


@app.get("/{path:path}")
async def forward(request: Request) -> Response:
    try:
        await limits.check("shop", {"headers": request.headers}, wait=WAIT)
    except SluiceError as error:
        return Response(str(error), error.status)
    response = await application.get(request.url.path)
    return Response(status_code=response.status_code)
