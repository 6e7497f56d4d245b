"""Reads the usage in the response of a language model, by the rules of the enforcer's package modelusage."""

import json
import re
from collections import Counter
from collections.abc import Mapping

from ._answers import Answers
from ._places import ANSWER_COUNTERS, COUNTERS, COUNTING
from ._scanner import Found, Scanner

MAX_COUNT = 10**15  # the most that an enforcer accepts
TOKENS_PER_SECOND = 10  # of audio, where a server reports its duration
NUMBER = re.compile(r"[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]+)?")
LAST_EVENT = re.compile(
    r'"(message_stop|response\.(completed|incomplete|failed|done)|interaction\.(completed|cancelled))"'
)
# With these, llama.cpp fails after the model has done its work.
LATE_ERROR = re.compile(
    r'"(Failed to parse input at pos|Invalid diff|The model produced output|\[json.exception.type_error.316)'
)
PARTS = ("input", "cachedInput", "cacheWrite", "output")


def _usage_of(counts: Counter[str], extra: Counter[str]) -> Counter[str]:
    """Returns parts that do not overlap, and their cost. Only the vendor's total includes the extra usage."""
    sent = max(counts["input"], counts["whole_input"], counts["seconds"] * TOKENS_PER_SECOND)
    cached_prompt = min(counts["cached_prompt"], counts["whole_input"])
    read = max(counts["cached_part"], counts["cache_read"], cached_prompt)
    written = max(counts["written_part"], counts["cache_write"])
    output = counts["output"] + counts["thoughts"]
    # Gateways mix the names of OpenAI and Anthropic. An input below the cache's tokens cannot include them.
    has_parts = counts["cached_part"] + counts["written_part"] > 0
    includes_cache = (has_parts and sent >= read) or counts["whole_input"] >= read + written
    if includes_cache:
        sent = max(0, sent - read - written)
    sent += counts["tool_input"]
    cost = sent + written + output + (read if includes_cache else 0)
    usage = Counter(input=sent, cachedInput=read, cacheWrite=written, output=output, cost=cost) + extra
    usage["output"] += max(0, counts["total"] - sum(usage[part] for part in PARTS))  # usually reasoning
    usage["cost"] = max(usage["cost"], counts["total"])
    return Counter({name: min(count, MAX_COUNT) for name, count in usage.items() if count})


def _usage_of_answers(total: Counter[str]) -> Counter[str]:
    counts = Counter(
        whole_input=total["answer_input"], cached_prompt=total["answer_cached"], output=total["answer_output"]
    )
    return _usage_of(counts, Counter())


class UsageReader:
    def __init__(self, headers: Mapping[str, str]) -> None:
        self.model = ""
        self._scanner = Scanner()
        self.answers = Answers(headers)
        self._report: Counter[str] = Counter()  # the usage for the whole response
        self._counts: Counter[str] = Counter()  # the last value wins, because streams count cumulatively

        # Anthropic's main counters omit some iterations. Each event repeats the whole list.
        self._extra: Counter[str] = Counter()
        self._list: Counter[str] = Counter()
        self._iteration: Counter[str] = Counter()
        self._is_extra = False

        self._events = 0
        self._has_error = False
        self._in_event = False
        self._event_counts = False
        self._has_counts = False
        self._has_text = False
        self._has_totals = False  # more than the usage at the beginning
        self._is_stale = False  # text has followed the usage
        self._is_pending = False
        self._has_ended = False

    @property
    def usage(self) -> Counter[str]:
        """The usage after the last whole event, with PARTS and the cost."""
        return self._report or _usage_of_answers(self.answers.total)

    def read(self, chunk: bytes) -> None:
        for found in self._scanner.read(chunk):
            if found.kind == "value":
                self._read_value(found)
            elif found.kind == "done":
                self._has_ended = True
            elif found.place == "root":
                self._follow_event(found.kind)
            elif found.place == "iterations":
                self._follow_iterations(found.kind)
            elif found.place == "failure":
                self._has_error = True

    def is_only_an_error(self) -> bool:
        """Reports whether the server has refused the call, although its status may say otherwise."""
        is_one_event = self._events == 1 and not self._in_event and not self._scanner.is_list()
        return is_one_event and self._has_error and not self._has_text and not self.usage

    def is_final(self, *, complete: bool) -> bool:
        """Reports whether the usage covers all the work. Complete means that the whole body was read."""
        lacks_output = self._has_text and self._counts["whole_input"] > 0 and self.usage["output"] == 0
        if self._in_event or self._is_stale or (lacks_output and not self._scanner.is_object()):
            return False
        is_over = self._has_ended or (complete and not self._is_pending)
        is_whole = self._has_totals if self._report else self.answers.is_whole()
        return is_over and is_whole and bool(self.usage)

    def _follow_event(self, bracket: str) -> None:
        if bracket == "}" and self._event_counts:
            self._report = _usage_of(self._counts, self._extra)
            self._is_stale = False
        if bracket == "}" and self.answers.end_event(in_list=self._scanner.is_list()) and not self._report:
            self._is_stale = False
        if bracket == "}" and self._scanner.is_list() and not self._has_counts:
            self._forget_row()
        self._event_counts = False
        self._events += bracket == "{"
        if bracket in "{}":
            self._in_event = bracket == "{"

    def _forget_row(self) -> None:
        """The scanner may leave out the elements before the first count, so each only counts as text."""
        self.model = ""
        self._has_text = True
        self._is_pending = False
        self._has_ended = False

    def _follow_iterations(self, bracket: str) -> None:
        if bracket == "[":
            self._list = Counter()
        elif bracket == "{":
            self._iteration = Counter()
            self._is_extra = False
        elif bracket == "]":
            self._extra = self._list
        elif self._is_extra:
            self._list = self._list + _usage_of(self._iteration, Counter())

    def _read_value(self, found: Found) -> None:
        text = found.text
        self._has_counts |= found.place in COUNTING
        match found.place:
            case "content" | "delta" | "response" if text.startswith('"') and text != '""':
                self._has_text = True
                self._is_stale = True
            case "model":
                self.model = _string_of(text) or self.model
            case "iteration_type":
                self._is_extra = text in ('"compaction"', '"advisor_message"')
            case "status":
                self._is_pending = text in ('"queued"', '"in_progress"')
            case "event_type" if LAST_EVENT.fullmatch(text):
                self._has_ended = True
            case "event_type" if text == '"error"':
                self._has_error = True
            case "failure":
                self._has_error = text.startswith('"') and text != '""'
            case "failure_text" if LATE_ERROR.match(text):
                self._has_text = True
                self._is_stale = True
            case "done" if text == "true":
                self._has_ended = True
            case place if place in COUNTERS and NUMBER.fullmatch(text):
                self._count(place, _number_of(text), found.parents)
            case "answer_index":
                self.answers.index = _number_of(text)
            case place if place in ANSWER_COUNTERS and NUMBER.fullmatch(text):
                self.answers.count(found.place, _number_of(text))
                if "meta_info" in found.parents:  # SGLang omits the output only for embeddings and scores
                    self.answers.count("answer_output", 0)
            case "tgi_text":
                for counter, header in self.answers.note_tgi().items():
                    if count := _number_of(header):
                        self.answers.count(counter, count)

    def _count(self, counter: str, count: int, parents: tuple[str, ...]) -> None:
        # Gateways send 0 for what they do not know, but Anthropic may move cached tokens to an iteration.
        if count == 0 and counter not in ("cache_read", "cache_write"):
            return
        self._event_counts = True
        if "iterations" in parents:
            self._iteration[counter] = count
            return
        self._counts[counter] = count + (self._counts[counter] if "predictions" in parents else 0)
        self._has_totals |= "message" not in parents


def _number_of(text: str) -> int:
    return int(min(float(text), MAX_COUNT)) if NUMBER.fullmatch(text) else 0


def _string_of(text: str) -> str:
    try:
        return str(json.loads(text.encode("latin-1"))) if text.startswith('"') else ""
    except ValueError:  # it is damaged, or too long
        return ""
