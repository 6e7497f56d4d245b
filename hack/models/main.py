"""Runs the tests on each stage. Each has a process of its own, and a flood has the machine to itself."""

import argparse
import io
import multiprocessing
import sys
import unittest

import test_bodies
import test_cookbook
import test_denials
import test_estimates
import test_flood
import test_forms
import test_queries
import test_shares
import test_usage
from client import Case
from stage import HERE, Stage

TOGETHER = ["ext_proc", "module", "cookbook", "nginx"]
SHARES = ["shares-ext_proc", "shares-module"]
FLOODS = ["flood-ext_proc", "flood-module"]


def run(name: str, patterns: list[str]) -> None:
    loader = unittest.TestLoader()
    loader.testNamePatterns = [f"*{pattern}*" for pattern in patterns or [""]]
    front_end = "module" if name.endswith("module") else "ext_proc"
    policies = (HERE / "policies.yaml").read_text()
    modules = [test_estimates, test_usage, test_denials, test_bodies, test_forms, test_queries]
    if name == "cookbook":
        modules = [test_cookbook]
        policies = test_cookbook.policies("authorization", "spend", "rates", "queue")
    elif name == "nginx":
        front_end = "nginx"
        modules = [test_queries]
    elif name in SHARES:
        modules = [test_shares]
        policies = test_cookbook.policies("x-team", "shares")
    elif name in FLOODS:
        modules = [test_flood]
    suite = unittest.TestSuite(map(loader.loadTestsFromModule, modules))
    if not suite.countTestCases():
        return
    report = io.StringIO()
    with Stage(name, front_end, policies, tight=name in FLOODS) as Case.stage:
        passed = unittest.TextTestRunner(report, verbosity=2, descriptions=False).run(suite).wasSuccessful()
        print(f"==> {name}\n{report.getvalue()}", flush=True)
        if not passed:
            sys.exit(f"{name} failed; its files and logs are in {Case.stage.folder}")


def run_together(names: list[str], patterns: list[str]) -> bool:
    fork = multiprocessing.get_context("fork")  # importing the SDKs again would take seconds
    processes = [fork.Process(target=run, args=(name, patterns)) for name in names]
    for process in processes:
        process.start()
    for process in processes:
        process.join()
    return not any(process.exitcode for process in processes)


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("stage", nargs="?", choices=TOGETHER + SHARES + FLOODS)
    parser.add_argument("-k", action="append", default=[])
    args = parser.parse_args()
    rounds = [[args.stage]] if args.stage else [TOGETHER, SHARES, *([name] for name in FLOODS)]
    passed = [run_together(names, args.k) for names in rounds]
    sys.exit(not all(passed))


if __name__ == "__main__":
    main()
