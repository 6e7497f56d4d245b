"""Runs the tests on each stage. The stages run at the same time, each in a process of its own."""

import argparse
import io
import multiprocessing
import sys
import unittest

import test_bodies
import test_cookbook
import test_denials
import test_estimates
import test_usage
from client import Case
from stage import HERE, Stage


def run(name: str, pattern: str) -> None:
    loader = unittest.TestLoader()
    loader.testNamePatterns = [f"*{pattern}*"]
    if name == "cookbook":
        modules, front_end, policies = [test_cookbook], "ext_proc", test_cookbook.policies()
    else:
        modules = [test_estimates, test_usage, test_denials, test_bodies]
        front_end, policies = name, (HERE / "policies.yaml").read_text()
    suite = unittest.TestSuite(map(loader.loadTestsFromModule, modules))
    if not suite.countTestCases():
        return
    report = io.StringIO()
    with Stage(name, front_end, policies) as Case.stage:
        passed = unittest.TextTestRunner(report, verbosity=2, descriptions=False).run(suite).wasSuccessful()
        print(f"==> {name}\n{report.getvalue()}", flush=True)
        if not passed:
            sys.exit(f"{name} failed; its files and logs are in {Case.stage.folder}")


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("stage", nargs="?", choices=["ext_proc", "module", "cookbook"])
    parser.add_argument("-k", default="")
    args = parser.parse_args()
    fork = multiprocessing.get_context("fork")  # importing the SDKs again would take seconds
    names = [args.stage] if args.stage else ["ext_proc", "module", "cookbook"]
    processes = [fork.Process(target=run, args=(name, args.k)) for name in names]
    for process in processes:
        process.start()
    for process in processes:
        process.join()
    sys.exit(any(process.exitcode for process in processes))


if __name__ == "__main__":
    main()
