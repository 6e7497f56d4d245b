"""Measures the CPU time in which the package reads a response. hack/packages.sh runs it."""

import json
import time
import timeit
from typing import Any

import httpx

from sluice_client._tokens import Tokens

CHUNK = 65_536  # bytes, as httpx reads them
USAGE = {"prompt_tokens": 125, "completion_tokens": 480, "total_tokens": 605}
PROSE = 'The committee postponed its "final" decision until the figures for the year were available.\n'
RESPONSE = httpx.Response(200, request=httpx.Request("POST", "http://vendor.test/v1/any"))


def row(number: int) -> dict[str, Any]:
    address = {"city": "Lisbon", "zip": "1000-001"}
    return {"id": number, "name": f"user {number}", "status": "active", "tags": ["a", "b"], "home": address}


def chat(part: str, text: str, usage: dict[str, int] | None) -> dict[str, Any]:
    choice = {"index": 0, part: {"role": "assistant", "content": text}, "finish_reason": None}
    return {"id": "chatcmpl-1", "created": 1767225600, "model": "gpt-5", "choices": [choice], "usage": usage}


def bodies() -> dict[str, str]:
    rows = [row(number) for number in range(20_000)]
    vectors = [{"index": n, "embedding": [-0.0069292834] * 1536} for n in range(100)]
    events = [chat("delta", " word", None)] * 2000 + [chat("delta", "", USAGE)]
    return {
        "rows in an object": json.dumps({"data": rows}),
        "rows in results": json.dumps({"results": rows}),
        "a list of rows": json.dumps(rows),
        "embeddings": json.dumps({"data": vectors, "usage": USAGE}),
        "a chat completion": json.dumps(chat("message", PROSE * 30, USAGE)),
        "2,000 events": "".join(f"data: {json.dumps(event)}\n\n" for event in events),
    }


def seconds_of(body: bytes) -> float:
    chunks = [body[at : at + CHUNK] for at in range(0, len(body), CHUNK)]

    def read() -> None:
        tokens = Tokens(1, RESPONSE)
        for chunk in chunks:
            tokens.read(chunk)
        tokens.report(complete=True)

    number = 1 + 500_000 // len(body)
    return min(timeit.repeat(read, timer=time.process_time, number=number, repeat=7)) / number


def main() -> None:
    for name, text in bodies().items():
        body = text.encode()
        print(f"{name:18} {len(body):9,} bytes {seconds_of(body) * 1000:8.3f} ms")


if __name__ == "__main__":
    main()
