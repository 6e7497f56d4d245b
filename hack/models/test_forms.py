"""Generated forms go to real Go, Flask and Django servers. SEED selects other ones."""

import collections
import contextlib
import select
import socket
import time
from concurrent.futures import ThreadPoolExecutor

import ambiguous
import applications
import ordinary
from laws import Laws, seeded
from server import PATIENCE
from slow_logins import Login, generate

PATHS = applications.paths("login")
LOGINS = 150  # for each path
QUOTA = 2


class Forms(Laws):
    policy = "forms"

    def test_an_application_acts_only_on_values_that_were_charged(self) -> None:
        self.check_all_is_charged(ambiguous.form)

    def test_an_ordinary_request_passes(self) -> None:
        self.check_all_pass(ordinary.form)

    def send_slowly(self, login: Login) -> None:
        for _ in range(QUOTA + 1):
            with (
                socket.create_connection(("127.0.0.1", self.stage.port), PATIENCE) as connection,
                contextlib.suppress(ConnectionError),  # after a denial
            ):
                connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                for piece in login.head, *login.pieces:
                    connection.sendall(piece.encode())
                    time.sleep(0.03)  # a slow client
                if not login.hangs_up:
                    self.assertTrue(select.select([connection], [], [], PATIENCE)[0], f"no answer to {login}")

    def test_a_slow_or_cut_login_shows_only_names_that_were_charged(self) -> None:
        r = seeded()
        logins = {f"{path}{i}": generate(r, path, f"{path}{i}") for path in PATHS for i in range(LOGINS)}
        with ThreadPoolExecutor(16) as pool:
            list(pool.map(self.send_slowly, logins.values()))
        applications.ping(self.stage)

        seen = [(client, values) for client, values in applications.read(self.ledger) if client in logins]
        acted = collections.Counter((client, name) for client, values in seen for name in values["username"])
        for (client, name), times in acted.items():
            balance = self.stage.balances("/login/", client, username=name)["logins/names"]
            self.assertGreaterEqual(balance.get("used", 0), times, f"{name} in {logins[client]}")
        for path in PATHS:  # or the test would prove nothing
            served = [logins[client] for client, _ in acted if client.startswith(path)]
            self.assertGreater(len(served), LOGINS / 6, path)
        self.assertTrue(any(logins[client].hangs_up for client, _ in acted))
