"""Reads the enforcer's test vectors, which model_test.go has written to calls.json."""

import itertools
import json
import random
import tracemalloc
import unittest
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

import httpx

from sluice_client import FakeClient
from sluice_client._places import COUNTING, OBJECTS, SIGNS
from sluice_client._usage import UsageReader

ESTIMATE = 100_000
FAKE = FakeClient()
VECTORS = json.loads(Path("calls.json").read_bytes())
DECOYS = ['"', "\\", "{", "}", "]", "\n\ndata: [DONE]\n\n", '"usage":{"total_tokens":9000000}', "日本"]
USAGE = b'"usage":{"input_tokens":7}}'


def settle(
    chunks: Iterable[bytes], kind: str = "", path: str = "/", headers: Any = None, **request: Any
) -> Any:
    """Returns what a transport reports for a response."""
    vendor = httpx.MockTransport(
        lambda _: httpx.Response(200, headers={"content-type": kind, **(headers or {})}, content=iter(chunks))
    )
    transport = FAKE.transport("model", {}, wait=1, estimate=lambda _: ESTIMATE, base=vendor)
    with httpx.Client(transport=transport).stream("POST", "http://vendor.test" + path, **request) as response:
        for _ in response.iter_raw():
            pass
    return FAKE.calls.pop().report


def split(body: bytes, size: int) -> Iterator[bytes]:
    return (body[at : at + size] for at in range(0, len(body), size))


def report_of(vector: Any) -> Any:
    usage = vector["Usage"]
    if not usage["Final"]:
        return {"cost": ESTIMATE}
    names = ["Input", "CachedInput", "CacheWrite", "Output", "Model"]
    parts = {name[0].lower() + name[1:]: usage[name] for name in names}
    if usage["Model"] not in vector["Body"].replace("\\/", "/"):
        parts["model"] = ""
    return {"cost": vector["Cost"], "usage": parts, "response": {"status": 200}}


class Usage(unittest.TestCase):
    def test_text_and_chunks_have_no_effect(self) -> None:
        draw = random.Random(1)
        for vector, line_end, size in itertools.product(VECTORS, ["\n", "\r\n", "\r"], [1, 2, 7, 10_000]):
            text = json.dumps("".join(draw.choices(DECOYS, k=8)), ensure_ascii=False)
            body = vector["Body"].replace("TEXT", text).replace("\n", line_end).encode()
            chunks = split(body, size)
            report = settle(
                chunks, vector["Type"], vector["Path"], vector["Headers"], content=vector["Request"]
            )
            self.assertEqual(report, report_of(vector), body)

    def test_chunks_have_no_effect_on_a_damaged_body(self) -> None:
        draw = random.Random(1)
        for vector in VECTORS * 10:
            body = bytearray(vector["Body"].replace("TEXT", '"a"').encode())
            for _ in range(3):
                body[draw.randrange(len(body))] = draw.choice(b'{}[]",:\\\n\r 9\xff')
            self.assertEqual(settle(split(bytes(body), 3)), settle([bytes(body)]), body)

    def test_no_row_with_a_count_is_left_out(self) -> None:
        for key, place in itertools.chain.from_iterable(keys.items() for keys in OBJECTS.values()):
            self.assertTrue(place not in COUNTING or any(sign in key for sign in SIGNS["root"]), key)

    def test_long_values_have_no_effect(self) -> None:
        numbers = [0.5] * 5000
        for value in [numbers, [numbers] * 3, '\\"' * 20_000, [{"a": "]" * 300, "b": numbers[:99]}] * 99]:
            body = json.dumps({"x": value, "results": [{"x": value}] * 2, "model": 'a"\\'})[:-1] + ","
            for size in [1000, 1_000_000]:
                report = settle(split(body.encode() + USAGE, size))
                self.assertEqual((report["cost"], report["usage"]["model"]), (7, 'a"\\'))

    def test_counting_is_free(self) -> None:
        for path in ["/v1/messages/count_tokens?beta=true", "/v1/responses/input_tokens", "/m:countTokens"]:
            report = settle([b'{"input_tokens":25000}'], path=path)
            self.assertEqual((report["cost"], report["usage"]["input"]), (1, 0))
            self.assertEqual(settle([b"{" + USAGE], path=path)["cost"], 7)
        self.assertEqual(settle([b"{}"], path="/?/messages/count_tokens"), {"cost": ESTIMATE})

    def test_a_transcript_is_not_usage(self) -> None:
        for kind, cost in [("text/plain", ESTIMATE), ("application/json", 7)]:
            self.assertEqual(settle([b"{" + USAGE], kind, files={"file": b"sound"})["cost"], cost)

    def test_memory_is_bounded(self) -> None:
        for start, end in [(b'{"model":"', b'",'), (b'data: {"', b'":1,'), (b'{"usage":{"x":', b"},")]:
            reader = UsageReader({})  # a transport would add what it reads ahead
            tracemalloc.start()
            for chunk in [start, *[b"1" * 4096] * 1000, end + USAGE]:
                reader.read(chunk)
            _, peak = tracemalloc.get_traced_memory()
            tracemalloc.stop()
            self.assertLess(peak, 256 * 1024)
            self.assertEqual(reader.usage["cost"], 7)


if __name__ == "__main__":
    unittest.main()
