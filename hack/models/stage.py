"""Starts a model server, three enforcers, and Envoy or nginx with a file of config/proxies."""

import contextlib
import json
import os
import re
import shutil
import socket
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, Self

import httpx2

from server import PATIENCE, ModelServer

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent


def eventually(check: Callable[[], object]) -> None:
    """Repeats a check until it raises nothing."""
    deadline = time.monotonic() + PATIENCE
    while True:
        try:
            check()
            return
        except (AssertionError, httpx2.HTTPError):
            if time.monotonic() > deadline:
                raise
        time.sleep(0.03)


def free_ports() -> Iterator[int]:
    """Yields ports below those that Linux takes for connections, and apart from those of other stages."""
    for port in range(10_000 + os.getpid() * 61 % 20_000, 32_768):
        with socket.socket() as tcp, socket.socket(type=socket.SOCK_DGRAM) as udp:
            try:
                tcp.bind(("127.0.0.1", port))
                udp.bind(("127.0.0.1", port))
            except OSError:
                continue
        yield port


def replace(text: str, changes: dict[str, str]) -> str:
    for old, new in changes.items():
        assert old in text, f"the file no longer has {old!r}"
        text = text.replace(old, new)
    return text


class Stage:
    def __init__(self, name: str, front_end: str, policies: str, *, tight: bool = False) -> None:
        """With tight, Envoy keeps the timeout of its file, and asks only one enforcer, which has one core."""
        self.front_end, self.policies, self.tight = front_end, policies, tight
        self.folder = ROOT / "bin" / "local" / f"models-{name}-{os.getpid()}"
        self.server = ModelServer()
        self.http = httpx2.Client(timeout=PATIENCE)
        ports = free_ports()
        self.port, self.guest_port = next(ports), next(ports)
        self.applications = {name: next(ports) for name in ("go", "python")}  # a test may start them
        self.enforcers = [{use: next(ports) for use in ("http", "rls", "gossip", "admin")} for _ in range(3)]
        self.peers = ",".join(f"127.0.0.1:{e['gossip']}" for e in self.enforcers)
        self.processes: list[subprocess.Popen[bytes]] = []

    def __enter__(self) -> Self:
        with contextlib.ExitStack() as on_failure:
            on_failure.callback(self.stop)
            self.folder.mkdir(parents=True, exist_ok=True)
            threading.Thread(target=self.server.serve_forever, daemon=True).start()
            self.start_pool()
            if self.front_end == "nginx":
                self.start_nginx()
            else:
                self.start_envoy()
            on_failure.pop_all()
        return self

    def __exit__(self, failure: object, *_: object) -> None:
        self.stop()
        if not failure:
            shutil.rmtree(self.folder)

    def stop(self) -> None:
        for process in self.processes:
            process.kill()
            process.wait()

    def start(self, name: str, *command: str | Path) -> None:
        # An enforcer otherwise lets 32 MiB of garbage pile up, which would hide what a request needs.
        env = os.environ | ({"GOMAXPROCS": "1"} if self.tight else {"GOGC": "25"})
        with open(self.folder / f"{name}.log", "w") as log:
            self.processes.append(subprocess.Popen(command, stdout=log, stderr=log, env=env))

    def start_login_server(self) -> Path:
        """Returns the file in which the server notes its requests."""
        ledger, address = self.folder / "logins.jsonl", f"127.0.0.1:{self.applications['go']}"
        self.start("go", ROOT / "bin" / "local" / "loginserver", address, ledger)
        url = f"http://127.0.0.1:{self.port}/login/go/"
        eventually(lambda: self.http.get(url, headers={"authorization": str(time.time())}).raise_for_status())
        return ledger

    def start_pool(self) -> None:
        policies = self.folder / "policies.yaml"
        policies.write_text(self.policies)
        for i, ports in enumerate(self.enforcers):
            flags = [f"--{use}-listen=127.0.0.1:{port}" for use, port in ports.items()]
            flags += [f"--node-name=enforcer-{i}", f"--peers={self.peers}", f"--policies={policies}"]
            flags.append("--storage=off")
            self.start(f"enforcer-{i}", ROOT / "bin" / "enforcer", *flags)
        eventually(lambda: self.check_connected([e["admin"] for e in self.enforcers]))

    def check_connected(self, admin_ports: list[int]) -> None:
        for port in admin_ports:
            state = self.http.get(f"http://127.0.0.1:{port}/v1/state").json()
            assert state["ready"] and len(state["peers"]) >= 2, f"no pool yet; see the logs in {self.folder}"

    def start_envoy(self) -> None:
        config = self.folder / "envoy.yaml"
        config.write_text(self.envoy_config())
        self.start("envoy", os.environ["ENVOY"], "-c", config, "--concurrency", "1", "--disable-hot-restart")
        if self.front_end == "module":
            eventually(lambda: self.check_connected([self.guest_port]))
        eventually(lambda: self.http.get(f"http://127.0.0.1:{self.port}/v1/models").raise_for_status())

    def envoy_config(self) -> str:
        app = self.server.server_port
        impatient = "- {match: {prefix: /auto/impatient/}, route: {cluster: app, timeout: 0.5s}}"
        retries = "- {match: {prefix: /model/retry/}, route: {cluster: app, retry_policy: {retry_on: 5xx}}}"
        routes = [impatient, retries]
        clusters = ""
        for name, port in self.applications.items():
            for policy in "login", "forms", "queries":
                routes.append(f"- {{match: {{prefix: /{policy}/{name}/}}, route: {{cluster: {name}}}}}")
            host = {"endpoint": {"address": {"socket_address": {"address": "127.0.0.1", "port_value": port}}}}
            hosts = {"cluster_name": name, "endpoints": [{"lb_endpoints": [host]}]}
            clusters += f"  - {json.dumps({'name': name, 'load_assignment': hosts})}\n"
        changes = {
            "  clusters:\n": "  clusters:\n" + clusters,
            '"::", port_value: 80, ipv4_compat: true': f"127.0.0.1, port_value: {self.port}",
            "address: app, port_value: 8080": f"address: 127.0.0.1, port_value: {app}",
            "- match: {prefix: /}": f"\n{' ' * 14}".join([*routes, "- match: {prefix: /}"]),
        }
        if self.front_end == "module":
            changes["dns:default-enforcers.sluice-system:7946"] = self.peers
            changes["gossipKeyFile: /etc/sluice/gossip/keys"] = (
                f"gossipListen: 127.0.0.1:0\n{' ' * 18}adminListen: 127.0.0.1:{self.guest_port}"
            )
        elif self.tight:
            first = f"127.0.0.1, port_value: {self.enforcers[0]['rls']}"
            for i in 1, 2, 3:
                changes[f"enforcer-{i}, port_value: 8081"] = first
        else:
            for i, ports in enumerate(self.enforcers):
                changes[f"enforcer-{i + 1}, port_value: 8081"] = f"127.0.0.1, port_value: {ports['rls']}"
            # As docs/proxies.md says for requests that wait.
            domain = "- {key: sluice-domain, value: shop}"
            changes[domain] = f"{domain}\n{' ' * 16}- {{key: sluice-max-wait, value: 30s}}"
            changes["message_timeout: 20s"] = "message_timeout: 121s"
        file = f"envoy-{self.front_end.replace('_', '-')}.yaml"
        return replace((ROOT / "config" / "proxies" / file).read_text(), changes)

    def start_nginx(self) -> None:
        """nginx serves only the applications, so a test waits for it when it starts them."""
        config = self.folder / "nginx.conf"
        config.write_text(self.nginx_config())
        self.start("nginx", os.environ["NGINX"], "-p", self.folder, "-c", config, "-e", "stderr")

    def nginx_config(self) -> str:
        changes = {
            "listen 80;\n  listen [::]:80;": f"listen 127.0.0.1:{self.port};",
            "app:8080": f"127.0.0.1:{self.applications['go']}",
            "http://app;": "http://$application;",
            # On a busy machine, a late answer would let a request pass unchecked.
            "proxy_read_timeout 150ms": "proxy_read_timeout 1m",
            "proxy_connect_timeout 100ms": "proxy_connect_timeout 1m",
        }
        for i, ports in enumerate(self.enforcers):
            changes[f"enforcer-{i + 1}:8080"] = f"127.0.0.1:{ports['http']}"
        lines = [
            "daemon off; master_process off; pid nginx.pid; events {}",
            "http { access_log off;",
            *(f"{kind}_temp_path {kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")),
            f"map $uri $application {{ default app; ~/python/ 127.0.0.1:{self.applications['python']}; }}",
            replace((ROOT / "config" / "proxies" / "nginx.conf").read_text(), changes),
            "}",
        ]
        return "\n".join(lines)

    def balances(self, path: str, authorization: str, **fields: str) -> dict[str, dict[str, Any]]:
        url = f"http://127.0.0.1:{self.enforcers[0]['http']}/v1/balance/shop"
        headers = {"authorization": authorization}
        call = {"method": "POST", "path": path, "headers": headers, "json": fields, "query": fields}
        return {b["limit"]: b for b in self.http.post(url, json=call).raise_for_status().json()["limits"]}

    def waiting(self) -> float:
        """Returns the number of requests in all queues."""
        pages = "".join(self.http.get(f"http://127.0.0.1:{e['admin']}/metrics").text for e in self.enforcers)
        return sum(map(float, re.findall(r"^sluice_queue_requests\b.* (\S+)$", pages, re.MULTILINE)))

    def peak_memory(self) -> list[int]:
        """Returns the most bytes that each program has ever used."""
        pages = "".join(Path(f"/proc/{p.pid}/status").read_text() for p in self.processes)
        return [int(kib) << 10 for kib in re.findall(r"VmHWM:\s*(\d+)", pages)]
