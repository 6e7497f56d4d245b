"""Serves Django's admin at the address in the first argument. Each wrong password adds a line to LEDGER."""

# Django has no type annotations, and only make applications installs it.
# mypy: disable-error-code="import-not-found,import-untyped"

import os
import sys

import django
from django.conf import settings
from django.contrib import admin, auth
from django.core.management import call_command
from django.urls import path


def count_failure(**_: object) -> None:
    with open(os.environ["LEDGER"], "a") as ledger:
        ledger.write("wrong\n")


settings.configure(
    ALLOWED_HOSTS=["*"],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": os.environ["LEDGER"] + ".db"}},
    INSTALLED_APPS=[f"django.contrib.{name}" for name in ("admin", "auth", "contenttypes", "sessions")],
    MIDDLEWARE=[
        "django.contrib.sessions.middleware.SessionMiddleware",
        "django.contrib.auth.middleware.AuthenticationMiddleware",
    ],
    PASSWORD_HASHERS=["django.contrib.auth.hashers.MD5PasswordHasher"],  # the default is slow by design
    ROOT_URLCONF=__name__,
    SECRET_KEY="only for tests",
    STATIC_URL="/static/",
    TEMPLATES=[{"BACKEND": "django.template.backends.django.DjangoTemplates", "APP_DIRS": True}],
)
django.setup()
urlpatterns = [path("admin/", admin.site.urls)]
call_command("migrate")
auth.get_user_model().objects.create_superuser("alice", password="right")
auth.user_login_failed.connect(count_failure)
call_command("runserver", sys.argv[1], "--noreload", "--skip-checks")
