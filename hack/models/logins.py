"""The Flask and Django applications of the tests, for gunicorn. They write lines as loginserver does."""

import contextlib
import json
import os
from collections.abc import Callable, Iterable
from wsgiref.types import StartResponse, WSGIEnvironment

import django.conf  # type: ignore[import-untyped]
import django.core.wsgi  # type: ignore[import-untyped]
import django.http  # type: ignore[import-untyped]
import django.urls  # type: ignore[import-untyped]
import flask


def note(path: str, client: str, *readings: Callable[[], Iterable[tuple[str, list[str]]]]) -> None:
    fields: dict[str, list[str]] = {}
    for read in readings:
        with contextlib.suppress(Exception):
            for name, values in read():
                if not name.startswith("pad"):
                    fields.setdefault(name, []).extend(values)
    with open(os.environ["LEDGER"], "a") as ledger:
        ledger.write(json.dumps({"path": path, "client": client, "fields": fields}) + "\n")


def from_json(body: bytes) -> list[tuple[str, list[str]]]:
    return [(name, [str(value)]) for name, value in json.loads(body).items()]


flask_app = flask.Flask(__name__)


@flask_app.route("/<policy>/python/flask", methods=["GET", "POST"])
def flask_login(policy: str) -> str:
    r = flask.request
    note(
        r.path,
        r.headers["authorization"],
        lambda: from_json(r.get_data()),
        lambda: r.args.lists(),
        lambda: r.form.lists(),
    )
    return ""


def django_login(r: django.http.HttpRequest, policy: str) -> django.http.HttpResponse:
    note(
        r.path,
        r.headers["authorization"],
        lambda: from_json(r.body),
        lambda: r.POST.lists(),
        lambda: r.GET.lists(),
    )
    return django.http.HttpResponse()


django.conf.settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"])
urlpatterns = [django.urls.path("<policy>/python/django", django_login)]
django_app = django.core.wsgi.get_wsgi_application()


def application(environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
    chosen = flask_app if environ["PATH_INFO"].endswith("flask") else django_app
    return chosen(environ, start_response)
