"""Patterns that pass over whole values of JSON at once, because a step in Python for each token is slow.

Each one stops before a value that is cut off, too long or nested too deeply. The scanner then takes a single
step. No text has two ways to match, so a pattern needs linear time. Strings must have no escaped quotes.
"""

import re
from functools import cache

from ._places import OBJECTS

MAX_NESTING = 6  # of the brackets that one match passes over
MAX_RUN = 256  # bytes without a string or a bracket; str.find passes longer lists of numbers much faster

_SPACE = r"[ \t\r\n]*"
_STRING = '"[^"]*"'
_NO_BRACKET = rf'[^"{{}}\[\]]{{0,{MAX_RUN}}}'
_NO_MARK = r'[^"{}\[\],:]*'


def _balanced(nesting: int) -> str:
    """Returns a pattern for text in which all strings and brackets are closed."""
    inner = rf"|[{{\[]{_balanced(nesting - 1)}[}}\]]" if nesting else ""
    return f"{_NO_BRACKET}(?:(?:{_STRING}{inner}){_NO_BRACKET})*"


_BALANCED = _balanced(MAX_NESTING)
BALANCED = re.compile(_BALANCED)

# Objects in a list, each with its comma.
ELEMENTS = re.compile(rf"(?:{_SPACE}\{{{_BALANCED}\}}{_SPACE},)*")

# What precedes the next mark, as bare text and a string, and that mark.
STEP = re.compile(rf'({_NO_MARK})({_STRING})?{_SPACE}(["{{}}\[\],:])?')


@cache
def unlisted_members(place: str) -> re.Pattern[str]:
    """Returns a pattern for members without a place, each with its comma. Group 1 is the next key."""
    listed = "|".join(OBJECTS[place])
    value = rf"{_NO_MARK}(?:(?:{_STRING}|[{{\[]{_BALANCED}[}}\]]){_NO_MARK})*"
    member = f'{_SPACE}"(?!(?:{listed})")[^"]*"{_SPACE}:{value},'
    return re.compile(f'(?:{member})*(?:{_SPACE}"([^"]*)"{_SPACE}:)?')


def without_escaped_quotes(text: str) -> str:
    """Returns JSON with the same meaning, in which each quote begins or ends a string."""
    return text.replace("\\\\", r"\u005c").replace(r"\"", r"\u0022") if "\\" in text else text
