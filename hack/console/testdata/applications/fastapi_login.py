"""A FastAPI with a login. Up to 1.11.0, Starlette also routes a path with a final newline to it."""

import sys

import uvicorn
from fastapi import FastAPI, Response

app = FastAPI()


@app.post("/login")
def login() -> Response:
    return Response(status_code=401)


host, port = sys.argv[1].rsplit(":", 1)
uvicorn.run(app, host=host, port=int(port), log_level="error")
