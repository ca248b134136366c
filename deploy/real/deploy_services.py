"""Runs the commands of compose.yaml and of the systemd units as processes, and uses their SQL server with psycopg.

deploy.sh runs it as: deploy_services.py WEIR DOCKER-COMPOSE

Each host gets a loopback address, and each volume or system folder a temporary folder. The units read the files that
docs/guides/production.md shows. Kafka, health checks and systemd's sandbox are left out.
"""

import contextlib
import http.client
import json
import os
import re
import shlex
import ssl
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import psycopg

WEIR, COMPOSE = sys.argv[1:]
DEPLOY = Path(__file__).parents[1]


class Cluster:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.hosts: list[str] = []
        self.processes: dict[str, subprocess.Popen[bytes]] = {}

    def address(self, host: str) -> str:
        """The process id keeps simultaneous runs apart."""
        if host not in self.hosts:
            self.hosts.append(host)
        return f"127.{1 + os.getpid() // 256 % 250}.{os.getpid() % 256}.{1 + self.hosts.index(host)}"

    def translate(self, host: str, text: str) -> str:
        text = re.sub(r"(?:0\.0\.0\.0|127\.0\.0\.1):(?=\d)", self.address(host) + ":", text)
        text = re.sub(r"\b([a-z][a-z0-9-]*):(?=\d{4}\b)", lambda match: self.address(match[1]) + ":", text)
        text = re.sub(r"(?<![\w/])/(keys|store|etc/weir)\b", rf"{self.folder}/\1", text)
        text = re.sub(r"/var/lib/weir/\w+|(?<==)/tmp(?=$|/indexes)", str(self.home(host)), text)
        return text.replace("s3://example-bucket", f"{self.folder}/store")

    def home(self, host: str) -> Path:
        (self.folder / host).mkdir(exist_ok=True)
        return self.folder / host

    def start(self, host: str, args: list[str], env: dict[str, str]) -> None:
        env = {name: self.translate(host, value) for name, value in env.items()}
        env |= {"PATH": os.environ["PATH"], "HOME": str(self.home(host))}
        program = str(Path(WEIR).with_name(Path(args[0]).name))
        command = [program, *(self.translate(host, arg) for arg in args[1:])]
        with open(self.folder / f"{host}.log", "wb") as log:
            self.processes[host] = subprocess.Popen(command, env=env, cwd=self.home(host), stdout=log, stderr=log)

    def wait_until(self, what: str, done: Callable[[], object]) -> None:
        deadline = time.monotonic() + 180
        while not done():
            assert all(p.poll() is None for p in self.processes.values()), f"a process exited before {what}"
            assert time.monotonic() < deadline, f"want: {what}"
            time.sleep(0.5)

    def wait_for(self, args: list[str], text: str) -> str:
        """Repeats a command of weir until it succeeds and prints the text."""
        output = ""

        def succeeds() -> bool:
            nonlocal output
            done = subprocess.run([WEIR, *args], capture_output=True, text=True)
            output = done.stdout
            return done.returncode == 0 and text in output

        self.wait_until(f"weir {args} prints {text!r}", succeeds)
        return output

    def get(self, keys: Path, host: str, path: str, token: str) -> bytes:
        """Asks a job manager as the chart's ServiceMonitor does: at its address, and by the name localhost."""
        connection = http.client.HTTPConnection(self.address(host), 8081)
        connection.connect()
        tls = ssl.create_default_context(cafile=keys / "ca.pem")
        with tls.wrap_socket(connection.sock, server_hostname="localhost") as connection.sock:
            connection.request("GET", path, headers={"Authorization": "Bearer " + token})
            return connection.getresponse().read()

    def check_sql(self, keys: Path, job_manager: str, task_manager: str) -> None:
        admin = [f"--job-manager={self.address(job_manager)}:8081", f"--tls-ca={keys}/ca.pem"]
        admin += [f"--secret-file={keys}/secret"]
        self.wait_for(["nodes", *admin], task_manager)
        viewer = self.wait_for(["token", "create", "--role=viewer", "--name=prometheus", *admin], "").split()[0]

        def voters() -> int:
            members = json.loads(self.get(keys, job_manager, "/jobmanagers", viewer)).get("jobmanagers", [])
            return sum(not member.get("standby") for member in members)

        self.wait_until("three job managers vote", lambda: voters() == 3)
        assert b"# TYPE weir_" in self.get(keys, job_manager, "/metrics", viewer)
        self.wait_until("the SQL server listens", lambda: "ready" in (self.folder / "sql.log").read_text())
        token = self.wait_for(["token", "create", "--role=admin", "--name=anna", *admin], "").split()[0]
        server = f"hostaddr={self.address('sql')} host=localhost port=5433 sslmode=verify-full"
        server += f" sslrootcert={keys}/ca.pem"
        with psycopg.connect(server, password=token, autocommit=True) as connection:
            connection.execute("create table gold.numbers as select * from range(10) t(n)")
        # The table must be in the cluster's lake, which weir sql finds through the job manager.
        self.wait_for(["sql", "-o=csv", "select sum(n) from gold.numbers", *admin], "\n45\n")
        try:
            psycopg.connect(server, password="weir_wrong").close()
        except psycopg.OperationalError as error:
            assert "FATAL" in str(error), error
        else:
            raise AssertionError("the SQL server accepts a wrong token")

        self.processes[job_manager].kill()  # the first one that the SQL server knows
        self.processes.pop(job_manager).wait()
        others = ",".join(f"{self.address(host)}:8081" for host in self.processes if host.startswith("jm"))
        admin[0] = f"--job-manager={others}"
        token = self.wait_for(["token", "create", "--role=admin", "--name=ben", *admin], "").split()[0]
        with psycopg.connect(server, password=token) as connection:
            assert connection.execute("select count(*) from gold.numbers").fetchall() == [(10,)]
        self.processes["sql"].terminate()
        assert self.processes["sql"].wait(60) == 0


@contextlib.contextmanager
def new_cluster() -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory() as folder:
        cluster = Cluster(Path(folder))
        try:
            yield cluster
        except Exception:
            for log in cluster.folder.glob("*.log"):
                print(f"== {log.name}\n{log.read_text()[-1500:]}", file=sys.stderr)
            raise
        finally:
            for process in cluster.processes.values():
                process.kill()
                process.wait()


def check_compose(cluster: Cluster) -> None:
    config = subprocess.check_output([COMPOSE, "-f", DEPLOY / "compose.yaml", "config", "--format", "json"])
    services = json.loads(config)["services"]
    create_keys = cluster.translate("keys", services.pop("keys")["command"][0].split(";")[0])  # without the chown
    subprocess.check_output(["sh", "-c", create_keys.replace("weir ca", shlex.quote(WEIR) + " ca")])
    del services["kafka"]
    for host, service in services.items():
        program = (service.get("entrypoint") or ["weir"])[-1]
        cluster.start(host, [program, *service["command"]], service["environment"])
    cluster.check_sql(cluster.folder / "keys", "jm-1", "tm-2")


def check_systemd(cluster: Cluster) -> None:
    guide = (DEPLOY.parent / "docs/guides/production.md").read_text()
    files = dict(re.findall(r"as\s`(/etc/weir/[a-z.]+)`.*?```\w+\n(.*?)```", guide, re.DOTALL))
    keys = cluster.folder / "etc/weir"
    (keys / "secrets").mkdir(parents=True)
    roles = {"jm1": "jobmanager", "jm2": "jobmanager", "jm3": "jobmanager", "tm1": "taskmanager", "sql": "sql"}
    subprocess.check_output([WEIR, "ca", "--dir", keys, *roles])
    for host, role in roles.items():
        text = (DEPLOY / f"systemd/weir-{role}.service").read_text().replace("\\\n", "")
        unit = dict(re.findall(r"^(\w+)=(.*)", text, re.MULTILINE))
        env = dict(re.findall(r"^(\w+)=(.*)", files.get(unit.get("EnvironmentFile", ""), ""), re.MULTILINE))
        args = unit["ExecStart"].replace("$OPTIONS", env.get("OPTIONS", "")).split()
        for i, arg in enumerate(args):
            if arg in files:
                own = cluster.home(host) / "config.yaml"
                own.write_text(cluster.translate(host, files[arg].replace("/jm1", "/" + host)))
                args[i] = str(own)
        cluster.start(host, args, env)
    cluster.check_sql(keys, "jm1", "tm1")


for name, check in ("compose", check_compose), ("systemd", check_systemd):
    with new_cluster() as started:
        check(started)
    print(f"{name}: the cluster starts, and its SQL server takes tokens, also after the loss of a job manager")
