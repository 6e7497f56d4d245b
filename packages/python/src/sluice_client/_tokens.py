"""Decides what the call of a language model costs."""

import json
import re
from typing import Any

import httpx

from ._usage import PARTS, UsageReader

COUNTING_PATHS = ("/messages/count_tokens", "/responses/input_tokens", ":countTokens", ":computeTokens")
STRUCTURED = re.compile("json|event-stream", re.IGNORECASE)


class Tokens:
    """Without an estimate, the cost stays 1."""

    def __init__(self, estimate: int | None, response: httpx.Response) -> None:
        self._estimate = estimate
        self._request = response.request
        self._status = response.status_code
        self._is_success = response.is_success
        self._reader = UsageReader(response.headers)
        self._only_counts = response.is_success and response.request.url.path.endswith(COUNTING_PATHS)
        is_upload = response.request.headers.get("content-type", "").lower().startswith("multipart/")
        self._is_transcript = is_upload and not STRUCTURED.search(response.headers.get("content-type", ""))

    def read(self, chunk: bytes) -> None:
        if not self._is_transcript:  # a speaker can dictate a usage
            self._reader.read(chunk)

    def report(self, *, complete: bool) -> dict[str, Any]:
        """Returns the arguments of Hold.report. Only a final usage can lower the estimate."""
        usage = self._reader.usage
        is_refused = self._is_success and complete and self._reader.is_only_an_error()
        is_free = is_refused or (self._only_counts and not usage)
        if not is_free and (not self._reader.is_final(complete=complete) or self._omits_work()):
            return {"cost": 1 if self._estimate is None else max(usage["cost"], self._estimate)}
        return {
            "cost": 1 if self._estimate is None else max(usage["cost"], 1),  # 0 would cancel the call
            "usage": {**{part: usage[part] for part in PARTS}, "model": self._reader.model},
            "response": {"status": self._status},
        }

    def _omits_work(self) -> bool:
        """Reports whether the server has returned only the best documents or answers, with their counts."""
        answers = self._reader.answers
        if not answers.listed and not answers.is_tgi:
            return False
        try:
            asked = json.loads(self._request.content)
            documents = len(asked.get("documents") or [])
            best_of = int((asked.get("parameters") or {}).get("best_of") or 1)
        except RuntimeError, ValueError, TypeError, AttributeError:  # it is streamed, or has another form
            return False
        return best_of > 1 if answers.is_tgi else documents > answers.listed
