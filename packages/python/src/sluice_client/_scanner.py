"""Finds the listed places in JSON or in a stream of events. Its memory does not grow with the body."""

import re
from collections.abc import Iterable, Iterator
from typing import Literal, NamedTuple

from ._patterns import BALANCED, ELEMENTS, STEP, unlisted_members, without_escaped_quotes
from ._places import COUNTING, LISTS, OBJECTS, SIGNS

MAX_DEPTH = 12  # no place is deeper
MAX_TEXT = 256  # bytes that are kept of a key or a value
PIECE = 16_384  # bytes that are read at once; the patterns need memory for each value that they pass
DATA = "data:"

LINE_END = re.compile(r"\r\n?|\n")


class Found(NamedTuple):
    kind: Literal["{", "}", "[", "]", "value", "done"]
    place: str = ""
    text: str = ""  # of a value, as JSON
    parents: tuple[str, ...] = ()  # the places around a value


def _match(pattern: re.Pattern[str], text: str, at: int) -> re.Match[str]:
    match = pattern.match(text, at)
    assert match  # each pattern also matches the empty text
    return match


class _Json:
    """Reads one value after another. With has_rows, it may leave out the elements before the first count."""

    def __init__(self, *, has_rows: bool = False) -> None:
        self._has_rows = has_rows
        self._parents: list[str] = []
        self._in_list = [False]  # for the top level, and for each parent
        self._skipped = 0  # open brackets of a value without a place
        self._place = "root"  # of the next value
        self._text = ""
        self._in_string = False
        self._escape = ""  # a backslash at the end of the last text
        self._found: list[Found] = []
        self._signs: dict[str, int] = {}  # where each is next in the current text

    def read(self, text: str) -> list[Found]:
        text = without_escaped_quotes(self._escape + text)
        self._escape = "\\" if text.endswith("\\") else ""
        text = text.removesuffix(self._escape)
        self._found = []
        self._signs = {}
        at = 0
        while at < len(text):
            if self._in_string:
                at = self._read_string(text, at)
            elif self._skipped:
                at = self._skip(text, at)
            else:
                at = self._step(text, at)
        return self._found

    def _read_string(self, text: str, at: int) -> int:
        """Continues a string. Like the other steps, it returns the position of the rest."""
        quote = text.find('"', at)
        self._in_string = quote < 0
        end = len(text) if self._in_string else quote + 1
        if not self._skipped:
            self._keep(text[at:end])
        return end

    def _skip(self, text: str, at: int) -> int:
        end = self._find(text, _match(BALANCED, text, at).end(), '"{}[]')
        mark = text[end : end + 1]
        if mark == '"':
            self._in_string = True
        elif mark:
            self._skipped += 1 if mark in "{[" else -1
        return end + 1

    def _find(self, text: str, at: int, signs: Iterable[str]) -> int:
        """Returns the position of the next sign, or the end. No part of the text is searched twice."""
        first = len(text)
        for sign in signs:
            if self._signs.get(sign, -1) < at:
                found = text.find(sign, at)
                self._signs[sign] = len(text) if found < 0 else found
            first = min(first, self._signs[sign])
        return first

    def _step(self, text: str, at: int) -> int:
        if not self._place and not self._text and not self._in_list[-1]:
            members = _match(unlisted_members(self._parents[-1]), text, at)
            self._place = OBJECTS[self._parents[-1]].get(members[1], "")
            at = members.end()
        step = _match(STEP, text, at)
        bare, string, mark = step.groups("")
        self._keep("".join(bare.split()) + string)
        if mark == '"':
            self._keep(mark)
            self._in_string = True
        elif mark:
            self._follow(mark)
            self._text = ""
        if mark == "," and self._in_list[-1]:
            return self._skip_elements(text, step.end())
        return step.end()

    def _skip_elements(self, text: str, at: int) -> int:
        """Passes over the objects of a list that have no sign of anything that matters."""
        place = self._place
        if place not in SIGNS or (place == "root" and not self._has_rows):
            return at
        elements = ELEMENTS.match(text, at, self._find(text, at, SIGNS[place]))
        if not elements or elements.end() == at:
            return at
        self._found += [Found("{", place), Found("}", place)]
        return elements.end()

    def _keep(self, part: str) -> None:
        self._text += part[: MAX_TEXT - len(self._text)]

    def _follow(self, mark: str) -> None:
        if mark in "{[":
            self._enter(is_list=mark == "[")
        elif self._parents and mark == ":":
            is_key = self._text.startswith('"') and self._text.endswith('"')
            self._place = OBJECTS[self._parents[-1]].get(self._text[1:-1], "") if is_key else ""
        elif self._parents:
            if self._place == "root" and self._text == "DONE":
                self._found.append(Found("done"))
            elif self._place and self._text:
                self._found.append(Found("value", self._place, self._text, tuple(self._parents)))
                self._has_rows = self._has_rows and self._place not in COUNTING
            if mark != ",":
                self._found.append(Found("]" if self._in_list.pop() else "}", self._parents.pop()))
            self._await_value()

    def _enter(self, *, is_list: bool) -> None:
        is_known = self._place in LISTS and not self._in_list[-1] if is_list else self._place in OBJECTS
        if not is_known or len(self._parents) == MAX_DEPTH:
            self._skipped = 1
            return
        self._found.append(Found("[" if is_list else "{", self._place))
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
        for at in range(0, len(chunk), PIECE):
            yield from self._read_piece(chunk[at : at + PIECE].decode("latin-1"))

    def _read_piece(self, text: str) -> Iterator[Found]:
        if not self._first:
            text = text.lstrip(" \t\r\n\xef\xbb\xbf")  # with a byte-order mark
            self._first = text[:1]
            self._json = _Json(has_rows=self.is_list())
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
