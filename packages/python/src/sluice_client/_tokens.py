"""Finds the real tokens in the response of a language model, whether it is JSON or a stream of events."""

import re
from typing import Any

# A model's text cannot imitate a field, because its quotes are escaped.
FIELD = re.compile(r'"([a-z_]{1,30})_tokens"\s*:\s*(\d{1,12})\D')
MODEL = re.compile(r'"model"\s*:\s*"([^"\\]{1,100})"')
OVERLAP = 128  # bytes; more than a field that two chunks share

NAMES = {
    "prompt",
    "input",
    "cached",
    "cache_read_input",
    "cache_creation_input",
    "completion",
    "output",
    "total",
}


class Tokens:
    """Remembers the last value of each field. Without an estimate, the cost stays 1."""

    def __init__(self, estimate: int | None, status: int) -> None:
        self._estimate = estimate
        self._status = status
        self._fields = dict.fromkeys(NAMES, 0)
        self._model = ""
        self._tail = ""

    def read(self, chunk: bytes) -> None:
        text = self._tail + chunk.decode("latin-1")
        self._fields.update((name, int(value)) for name, value in FIELD.findall(text) if name in NAMES)
        if not self._model and (model := MODEL.search(text)):
            self._model = model[1]
        self._tail = text[-OVERLAP:]

    def report(self, *, complete: bool) -> dict[str, Any]:
        """Returns the arguments of Hold.report. Only a final usage can lower the estimate."""
        fields = self._fields
        sent = max(fields["prompt"], fields["input"])
        received = max(fields["completion"], fields["output"])
        used = max(sent + fields["cache_creation_input"] + received, fields["total"])
        is_final = used > 0 and (complete or fields["total"] > 0)
        if not is_final:
            return {"cost": 1 if self._estimate is None else max(used, self._estimate)}
        usage = {
            "input": max(0, used - received - fields["cache_creation_input"] - fields["cached"]),
            "cachedInput": fields["cached"] + fields["cache_read_input"],
            "cacheWrite": fields["cache_creation_input"],
            "output": received,
            "model": self._model,
        }
        return {
            "cost": 1 if self._estimate is None else used,
            "usage": usage,
            "response": {"status": self._status},
        }
