"""Adds up the native formats of SGLang, TGI and llama.cpp, which count each answer on its own.

The rules are those of answers.go in the enforcer's package modelusage.
"""

from collections import Counter
from collections.abc import Mapping

MAX_ANSWERS = 1024  # in a stream, whose running counts are kept
TGI_HEADERS = {"answer_input": "x-prompt-tokens", "answer_output": "x-generated-tokens"}


class Answers:
    """A list has one element for each answer. A stream mixes them, with an index and running counts."""

    def __init__(self, headers: Mapping[str, str]) -> None:
        self.index = 0  # of the current event
        self.total: Counter[str] = Counter()
        self.listed = 0  # the elements of a list that have counts
        self.is_tgi = False
        self._in_headers = {counter: headers.get(name, "") for counter, name in TGI_HEADERS.items()}
        self._current: Counter[str] = Counter()
        self._running: dict[int, Counter[str]] = {}
        self._reported: set[str] = set()  # a client of llama.cpp can remove either count
        self._has_untracked = False

    def note_tgi(self) -> dict[str, str]:
        """Returns the counts in the headers, once."""
        self.is_tgi = True
        counts = self._in_headers
        self._in_headers = {}
        return counts

    def count(self, counter: str, count: int) -> None:
        self._reported.add(counter)
        if counter == "answer_new_input":  # it lacks the cached tokens, so it is only a lower bound
            counter = "answer_input"
        self._current[counter] = max(self._current[counter], count)

    def end_event(self, *, in_list: bool) -> bool:
        """Reports whether the event had counts."""
        index = 0 if self.is_tgi else self.index  # TGI's index counts the tokens of a single answer
        self.index = 0
        current = self._current
        if not current:
            return False
        self._current = Counter()
        if in_list:
            self.total += current
            self.listed += 1
        elif index >= MAX_ANSWERS:
            self._has_untracked = True
        else:
            before = self._running.get(index, Counter())
            self.total += current - before
            self._running[index] = current | before
        return True

    def is_whole(self) -> bool:
        return self._reported >= {"answer_input", "answer_output"} and not self._has_untracked
