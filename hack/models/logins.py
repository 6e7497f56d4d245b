"""The Flask and Django applications of test_forms.py, for gunicorn. They write lines as loginserver does."""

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


def note(path: str, client: str, *readings: Callable[[], object]) -> None:
    names = []
    for read in readings:
        with contextlib.suppress(Exception):
            names.append(read())
    with open(os.environ["LEDGER"], "a") as ledger:
        ledger.write(json.dumps({"path": path, "client": client, "names": names}) + "\n")


flask_app = flask.Flask(__name__)


@flask_app.route("/login/python/flask", methods=["GET", "POST"])
def flask_login() -> str:
    r = flask.request
    note(
        r.path,
        r.headers["authorization"],
        lambda: json.loads(r.get_data())["username"],
        lambda: r.values["username"],
        lambda: r.form["username"],
    )
    return ""


def django_login(r: django.http.HttpRequest) -> django.http.HttpResponse:
    note(
        r.path,
        r.headers["authorization"],
        lambda: json.loads(r.body)["username"],
        lambda: r.POST["username"],
        lambda: r.GET["username"],
    )
    return django.http.HttpResponse()


django.conf.settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"])
urlpatterns = [django.urls.path("login/python/django", django_login)]
django_app = django.core.wsgi.get_wsgi_application()


def application(environ: WSGIEnvironment, start_response: StartResponse) -> Iterable[bytes]:
    chosen = flask_app if environ["PATH_INFO"].endswith("flask") else django_app
    return chosen(environ, start_response)
