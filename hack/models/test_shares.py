"""With the cookbook's policy, teams share a model's tokens by weight, whatever the size of their calls."""

import itertools
import time
from concurrent.futures import ThreadPoolExecutor

from answers import text
from client import Case

PER_SECOND = 10_000  # the rate of model-shares.yaml
BURST = 40_000
HEAVY = "support"  # the team with a weight of 3

SMALL = 500  # tokens of a call
LARGE = 5 * SMALL
WORKERS = 8  # of each team

# The run is measured in tokens, so a slow machine only makes it longer.
WARM_UP = BURST + 2 * PER_SECOND
TOTAL = WARM_UP + 15 * PER_SECOND


class Shares(Case):
    def test_a_weight_holds_with_large_calls(self) -> None:
        self.share({HEAVY: LARGE, "search": SMALL})

    def test_a_weight_holds_with_small_calls(self) -> None:
        self.share({HEAVY: SMALL, "search": LARGE})

    def share(self, sizes: dict[str, int]) -> None:
        c = self.client()
        c.account.delay = 0.2
        calls: list[str] = []  # the team of each answered call

        def work(team: str, stream: bool) -> None:
            messages = [{"role": "user", "content": text(sizes[team] - c.account.output)}]
            body = {"model": "small", "messages": messages, "stream": stream}
            while sum(sizes[t] for t in calls) < TOTAL:
                c.post("/v1/chat/completions", body, {"x-team": team}).raise_for_status()
                calls.append(team)

        began = time.monotonic()
        with ThreadPoolExecutor(len(sizes) * WORKERS) as pool:
            for worker in [pool.submit(work, team, i % 2 == 0) for i in range(WORKERS) for team in sizes]:
                worker.result()
        allowed = BURST + PER_SECOND * (time.monotonic() - began)

        used = list(itertools.accumulate(sizes[team] for team in calls))
        counted = [team for team, so_far in zip(calls, used, strict=True) if WARM_UP < so_far <= TOTAL]
        share = 100 * counted.count(HEAVY) * sizes[HEAVY] / sum(sizes[team] for team in counted)
        print(f"{self.stage.front_end}, {sizes}: {HEAVY} got {share:.1f} %; used {used[-1]} of {allowed:.0f}")
        self.assertAlmostEqual(share, 75, delta=5)
        self.assertLessEqual(used[-1], allowed)
        options = [request.get("stream_options") for request in c.account.received if request["stream"]]
        self.assertTrue(options)
        self.assertEqual(options, [{"include_usage": True}] * len(options))
