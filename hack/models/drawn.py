"""A generated request, and the formats of its body."""

from dataclasses import dataclass

FORM = "application/x-www-form-urlencoded"
MULTIPART = "multipart/form-data; boundary=B7"

Fields = list[tuple[str, str]]


@dataclass
class Request:
    query: str
    content_type: str = ""  # empty for a GET
    body: str = ""


def multipart(fields: Fields) -> str:
    parts = (f'--B7\r\nContent-Disposition: form-data; name="{k}"\r\n\r\n{v}\r\n' for k, v in fields)
    return "".join(parts) + "--B7--\r\n"
