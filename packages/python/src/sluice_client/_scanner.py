"""Finds the listed places in JSON or in a stream of events. Its memory does not grow with the body."""

import re
from collections.abc import Iterator
from typing import Literal, NamedTuple

from ._places import LISTS, OBJECTS

MAX_DEPTH = 12  # no place is deeper
MAX_TEXT = 256  # bytes that are kept of a key or a value
DATA = "data:"

IN_STRING = re.compile(r'["\\]')
IN_SKIPPED = re.compile(r'["{}\[\]]')
IN_ENTERED = re.compile(r'["{}\[\],:]')
LINE_END = re.compile(r"\r\n?|\n")


class Found(NamedTuple):
    kind: Literal["{", "}", "[", "]", "value", "done"]
    place: str = ""
    text: str = ""  # of a value, as JSON
    parents: tuple[str, ...] = ()  # the places around a value


class _Json:
    """Reads one value after another."""

    def __init__(self) -> None:
        self._parents: list[str] = []
        self._in_list = [False]  # for the top level, and for each parent
        self._skipped = 0  # open brackets of a value without a place
        self._place = "root"  # of the next value
        self._text = ""
        self._in_string = False
        self._escaped = False

    def read(self, text: str) -> Iterator[Found]:
        at = 0
        while at < len(text):
            marks = IN_STRING if self._in_string else IN_SKIPPED if self._skipped else IN_ENTERED
            mark = marks.search(text, at + 1 if self._escaped else at)
            self._escaped = False
            before = text[at : mark.start() if mark else None]
            self._keep(before if self._in_string else before.strip(" \t\r\n"))
            if not mark:
                return
            at = mark.end()
            if mark[0] == "\\":
                self._keep(mark[0])
                self._escaped = True
            elif mark[0] == '"':
                self._keep(mark[0])
                self._in_string = not self._in_string
            elif self._skipped:
                self._skipped += 1 if mark[0] in "{[" else -1
            else:
                yield from self._follow(mark[0])
                self._text = ""

    def _keep(self, part: str) -> None:
        if not self._skipped:
            self._text += part[: MAX_TEXT - len(self._text)]

    def _follow(self, mark: str) -> Iterator[Found]:
        if mark in "{[":
            yield from self._enter(is_list=mark == "[")
        elif self._parents and mark == ":":
            self._place = OBJECTS[self._parents[-1]].get(self._text[1:-1], "")
        elif self._parents:
            if self._place == "root" and self._text == "DONE":
                yield Found("done")
            elif self._place and self._text:
                yield Found("value", self._place, self._text, tuple(self._parents))
            if mark != ",":
                yield Found("]" if self._in_list.pop() else "}", self._parents.pop())
            self._await_value()

    def _enter(self, *, is_list: bool) -> Iterator[Found]:
        is_known = self._place in LISTS and not self._in_list[-1] if is_list else self._place in OBJECTS
        if not is_known or len(self._parents) == MAX_DEPTH:
            self._skipped = 1
            return
        yield Found("[" if is_list else "{", self._place)
        self._parents.append(self._place)
        self._in_list.append(is_list)
        self._await_value()

    def _await_value(self) -> None:
        if not self._parents:
            self._place = "root"
        else:
            self._place = self._parents[-1] if self._in_list[-1] else ""


class Scanner:
    """Servers often state the wrong content type, so the first byte of a body decides how it is read."""

    def __init__(self) -> None:
        self._first = ""
        self._json = _Json()
        self._field = ""  # the start of the current line
        self._after_cr = False

    def read(self, chunk: bytes) -> Iterator[Found]:
        text = chunk.decode("latin-1")
        if not self._first:
            text = text.lstrip(" \t\r\n\xef\xbb\xbf")  # with a byte-order mark
            self._first = text[:1]
        if not text:
            return
        if self._first in "{[":
            yield from self._json.read(text)
        elif self._first in "deir:":  # data, event, id, retry, or a comment
            yield from self._read_events(text)

    def is_object(self) -> bool:
        return self._first == "{"

    def is_list(self) -> bool:
        return self._first == "["

    def _read_events(self, text: str) -> Iterator[Found]:
        lines = LINE_END.split(text.removeprefix("\n") if self._after_cr else text)
        self._after_cr = text.endswith("\r")
        for number, part in enumerate(lines):
            if number > 0:
                if not self._field:
                    self._json = _Json()  # a damaged event does not affect the next one
                self._field = ""
            missing = len(DATA) - len(self._field)
            self._field += part[:missing]
            if self._field == DATA:
                yield from self._json.read(part[missing:])
