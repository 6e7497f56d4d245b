"""Draws queries and forms as honest clients write them."""

import json
from collections.abc import Callable
from random import Random
from urllib.parse import quote, urlencode

from drawn import FORM, MULTIPART, Fields, Request, multipart

NAMES = ["alice", "Carol", "carol", "bob+shop@example.com", "Zoë O'Neil"]
TEXTS = ["shoes", "red shoes", "100% cotton", "socks; shoes", "R&D", "a=b", "c++", "靴", ""]

Parameters = dict[str, str | list[str]]


def exploded(parameters: Parameters, suffix: str = "") -> Fields:
    """Writes each element of a list as a field. The suffix of its name may have a {} for the position."""
    fields = []
    for name, value in parameters.items():
        if isinstance(value, str):
            fields.append((name, value))
        else:
            fields += [(name + suffix.format(i), element) for i, element in enumerate(value)]
    return fields


def delimited(parameters: Parameters, delimiter: str) -> str:
    fields = {name: v if isinstance(v, str) else delimiter.join(v) for name, v in parameters.items()}
    return urlencode(fields, safe=",|", quote_via=quote)


FORM_STYLES: list[Callable[[Parameters], str]] = [
    lambda p: urlencode(exploded(p), safe="*"),  # a browser's form, and URLSearchParams
    lambda p: urlencode(p, doseq=True),  # requests
    lambda p: urlencode(exploded(p, "[]"), safe=":$,'[]"),  # axios
    lambda p: urlencode(exploded(p, "[]"), safe=":$,'"),  # axios, in versions that escape brackets
    lambda p: urlencode(exploded(p, "[{}]"), safe=":$,'"),  # axios with indexes
    lambda p: urlencode(exploded(p), quote_via=quote),  # OpenAPI's form
]
QUERY_STYLES: list[Callable[[Parameters], str]] = [
    *FORM_STYLES,
    lambda p: urlencode(exploded(p), safe=";%=@/[]", quote_via=quote),  # a browser's address bar
    lambda p: delimited(p, ","),  # OpenAPI's form without explode
    lambda p: delimited(p, " "),  # spaceDelimited
    lambda p: delimited(p, "|"),  # pipeDelimited
]


def parameters(r: Random) -> Parameters:
    every: Parameters = {
        "username": r.choice(NAMES) if r.random() < 0.8 else r.sample(NAMES, 3),
        "q": r.choice(TEXTS),
        "format": r.choice(["csv", "pdf"]) if r.random() < 0.7 else ["csv", "pdf"],
        "expand": [f"e{i}" for i in range(r.choice([1, 2, 2, 3, 20, 300]))],
        "n": r.choice(["1", "20", "100", "50.0", "0", ""]),
        "id": [str(i) for i in range(r.choice([1, 30]))],
        "filter[format]": "zip",  # OpenAPI's deepObject
        "next": "/orders?n=500&format=pdf",
    }
    return dict(r.sample(list(every.items()), r.randint(1, len(every))))


def query(r: Random) -> Request:
    return Request(r.choice(QUERY_STYLES)(parameters(r)))


def form(r: Random) -> Request:
    drawn = parameters(r)
    # A form posts to the address of its page, where a link may have filled in a name that the user corrects.
    link = r.choice(["", "", "utm_source=mail", urlencode({"username": r.choice(NAMES)})])
    encoded = Request(link, FORM + r.choice(["", ";charset=UTF-8"]), r.choice(FORM_STYLES)(drawn))
    parts = Request(link, MULTIPART, multipart(exploded(drawn, r.choice(["", "[]"]))))
    document = json.dumps({name: value for name, value in drawn.items() if isinstance(value, str)})
    visit = Request(r.choice(FORM_STYLES)(drawn))
    return r.choice([encoded, encoded, encoded, parts, Request(link, "application/json", document), visit])
