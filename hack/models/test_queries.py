"""Generated queries go to real Go, Flask and Django servers. SEED selects other ones."""

import ambiguous
import ordinary
from laws import Laws


class Queries(Laws):
    policy = "queries"

    def test_an_application_acts_only_on_values_that_were_charged(self) -> None:
        self.check_all_is_charged(ambiguous.query)

    def test_an_ordinary_request_passes(self) -> None:
        self.check_all_pass(ordinary.query)
