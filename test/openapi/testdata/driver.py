"""Runs app.py of docs/http.md for examples_test.go: driver.py TIMEOUT open|closed STEP..."""

import sys

import app
import sluice


def ask_model() -> tuple[str, int]:
    sluice.call("test", "renewed", {})  # the proxy of the test answers after a renewal
    return "text", 1234


def fail() -> tuple[str, int]:
    raise RuntimeError("failed")


def run(step: str) -> str:
    if step == "serve":
        status, headers = app.serve("python")
        return f"{status}+wait" if int(headers.get("Retry-After", 0)) > 0 else str(status)
    if step == "wait":
        sluice.check("storefront", {"wait": "30s"})
        return "admitted"
    work = {"slow": ask_model, "quick": lambda: ("text", 7000), "fail": fail}[step]
    return app.complete("python", work)


sluice.TIMEOUT = float(sys.argv[1])
sluice.FAIL_OPEN = sys.argv[2] == "open"
sluice.RENEW_EVERY = 0.05
for step in sys.argv[3:]:
    try:
        print(run(step))
    except sluice.Denied as denied:
        print(f"denied-{denied.status}")
    except sluice.Refused:
        print("refused")
    except RuntimeError as error:
        print(error)
