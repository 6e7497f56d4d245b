"""What a caller sends and gets."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Literal, TypedDict


class Request(TypedDict, total=False):
    """A request to limit, as in the HTTP API. Set the fields that the limits of its domain read."""

    method: str
    host: str
    path: str
    query: Mapping[str, str]
    headers: Mapping[str, str]
    source: Mapping[str, str]
    jwt: Mapping[str, Any]
    json: Mapping[str, Any]
    route: Mapping[str, str]
    descriptors: Sequence[Mapping[str, Any]]


@dataclass(frozen=True)
class Decision:
    """The answer for a request that may go on."""

    outcome: Literal["admitted", "not_limited", "failed_open", "unknown_domain"]

    limit: str | None = None
    """The name of the limit that decided, as POLICY/LIMIT."""

    remaining: int | None = None
    """The tokens or slots that this limit has left."""

    headers: Mapping[str, str] = field(default_factory=dict)
    """RateLimit and similar headers, which you can pass on to your caller."""
