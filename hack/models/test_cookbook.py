"""The cookbook's policies for models work together, on one route."""

import re

import anthropic
import openai

from client import Case
from stage import ROOT

SPEND = "model-spend/spend"


def policies(header: str, *names: str) -> str:
    """The stage has no Gateway and no tokens, so a domain replaces the route, and a header names the team."""
    files = (ROOT / "config" / "cookbook" / f"model-{name}.yaml" for name in names)
    text = re.sub(r"  targetRefs:\n.*\n", "  domain: shop\n", "---\n".join(f.read_text() for f in files))
    return text.replace("jwt['org']", f"request.headers['{header}']")


class Cookbook(Case):
    def test_each_model_has_its_price(self) -> None:
        prices = {"gpt-5-mini-2025-08-07": 125, "claude-sonnet-4-5": 1050, "gpt-5-mini-pro": 45_000}
        for model, price in prices.items():
            with self.subTest(model):
                c = self.client()
                c.chat(100, model)
                c.paid(SPEND, price)  # for 100 tokens of input and 50 of output

    def test_a_used_up_budget_stops_both_sdks(self) -> None:
        c = self.client()
        c.account.output = 10_000_000
        c.chat(0, "unknown")
        c.paid(SPEND, 6_000_000_000)
        with self.assertRaises(openai.APIStatusError) as first:
            c.chat()
        with self.assertRaises(anthropic.APIStatusError) as second:
            c.message()
        self.assertEqual((first.exception.code, second.exception.status_code), ("insufficient_quota", 402))

    def test_invented_names_share_one_rate(self) -> None:
        c = self.client()
        with self.assertRaises(openai.RateLimitError):
            for i in range(100):
                c.chat(10, f"gpt-5-pro-{i}")
        self.assertGreaterEqual(len(c.account.received), 20)
        c.chat(10, "gpt-5-mini")

    def test_uploads_pass(self) -> None:
        c = self.client()
        c.openai.audio.transcriptions.create(model="whisper-1", file=("talk.mp3", b"sound"))
        c.openai.files.create(purpose="user_data", file=("notes.txt", b"words"))
        c.post("/upload/v1beta/files", b"\x89PNG", {"content-type": "image/png"}).raise_for_status()
        self.assertEqual(len(c.account.ended), 3)

    def test_batches_are_denied(self) -> None:
        c = self.client()
        with self.assertRaisesRegex(openai.PermissionDeniedError, "Batches"):
            c.openai.batches.create(completion_window="24h", endpoint="/v1/responses", input_file_id="file-1")
        with self.assertRaisesRegex(anthropic.PermissionDeniedError, "Batches"):
            c.anthropic.messages.batches.create(requests=[])
        self.assertEqual(c.account.begun, [])
