"""Finds the real tokens in the response of a language model, whether it is JSON or a stream of events."""

import re

# A model's text cannot imitate a field, because its quotes are escaped.
FIELD = re.compile(
    rb'"(prompt|input|cache_creation_input|completion|output|total)_tokens"\s*:\s*(\d{1,12})\D'
)
OVERLAP = 128  # bytes; more than a field that two chunks share


class Tokens:
    """Remembers the last value of each field."""

    def __init__(self, estimate: int) -> None:
        self._estimate = estimate
        self._fields: dict[bytes, int] = {}
        self._tail = b""

    def read(self, chunk: bytes) -> None:
        text = self._tail + chunk
        self._fields.update((name, int(value)) for name, value in FIELD.findall(text))
        self._tail = text[-OVERLAP:]

    def cost(self, *, complete: bool) -> int:
        """Returns at least the estimate, unless the response has stated its final usage."""
        fields = self._fields
        sent = max(fields.get(b"prompt", 0), fields.get(b"input", 0)) + fields.get(b"cache_creation_input", 0)
        received = max(fields.get(b"completion", 0), fields.get(b"output", 0))
        used = max(sent + received, fields.get(b"total", 0))
        is_final = used > 0 and (complete or b"total" in fields)
        return used if is_final else max(used, self._estimate)
