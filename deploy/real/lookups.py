"""Compares prepared lookups in weir sql --listen and in PostgreSQL, with pgbench, while rows are updated.

    deploy/real/with.sh postgres -- "$(deploy/real/py.sh postgres)" deploy/real/lookups.py bin/weir

Both servers have the same rows and the same size of cache, and run one after the other. CPU time is the server's,
without what computes the updates: Weir's job, and PostgreSQL's updating backend. It needs Linux.

Two more figures show what a difference in latency comes from: Weir without updates, and PostgreSQL while Weir's job
competes with it for the processors.
"""

import argparse
import contextlib
import json
import os
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, TextIO

import psycopg

Figures = dict[str, Any]

MIB = 1 << 20
UPDATES_PER_SECOND = 1000
# The nth update goes to this row. Each 50th goes to row 0, which so identifies a version.
UPDATED_ROW = "CASE WHEN mod(n, 50) = 0 THEN 0 ELSE mod(n * 1000003, {rows}) END"
PAYLOAD = "concat(md5(CAST(id AS {text})), md5(CAST(-id AS {text})))"
JOB = """
CREATE TABLE initial_rows (id BIGINT) WITH ('connector' = 'datagen', 'rows-per-second' = '100000000',
  'fields.id.kind' = 'sequence', 'fields.id.start' = '0', 'fields.id.end' = '{last}');
CREATE TABLE updates (n BIGINT) WITH ('connector' = 'datagen', 'rows-per-second' = '{rate}',
  'fields.n.kind' = 'sequence', 'fields.n.start' = '1', 'fields.n.end' = '1000000000');
CREATE MATERIALIZED VIEW shop.items AS SELECT id, max(n) AS n, {payload} AS payload
FROM (SELECT id, CAST(0 AS BIGINT) AS n FROM initial_rows UNION ALL SELECT {row} AS id, n FROM updates) GROUP BY id;
"""
MARKER = "SELECT n FROM shop.items WHERE id = 0"


def process_fields(pid: int) -> list[str]:
    """Returns the fields of /proc/PID/stat that follow the command."""
    return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()


def cpu_seconds(pid: int) -> float:
    """Includes all descendants, running or ended."""
    total = sum(map(int, process_fields(pid)[11:15])) / os.sysconf("SC_CLK_TCK")
    for other in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            if int(process_fields(int(other))[1]) == pid:
                total += cpu_seconds(int(other))
    return total


def peak_mib(pid: int) -> float:
    return int(Path(f"/proc/{pid}/status").read_text().split("VmHWM:")[1].split()[0]) / 1024


def wait_for(what: str, holds: Callable[[], bool], process: subprocess.Popen[bytes]) -> None:
    start = time.monotonic()
    while not holds():
        if process.poll() is not None or time.monotonic() > start + 1800:
            raise SystemExit(f"gave up waiting for {what}")
        time.sleep(2)
    print(f"{what}: {time.monotonic() - start:.0f} s, {cpu_seconds(process.pid):.0f} CPU s so far", file=sys.stderr)


@contextlib.contextmanager
def running(*command: str | Path, stderr: TextIO | None = None) -> Iterator[subprocess.Popen[bytes]]:
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=stderr) as process:
        try:
            yield process
        finally:
            process.terminate()


@contextlib.contextmanager
def paused(process: subprocess.Popen[bytes]) -> Iterator[None]:
    process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        process.send_signal(signal.SIGCONT)


class Comparison:
    def __init__(self, args: argparse.Namespace, folder: Path) -> None:
        self.args, self.folder, self.lake = args, folder, folder / "dev/lake"
        self.postgres = os.environ["WEIR_POSTGRES"]
        with psycopg.connect(self.postgres) as c:
            self.programs = Path(c.execute("SELECT setting FROM pg_config WHERE name = 'BINDIR'").fetchone()[0])
            self.cache = c.execute("SELECT pg_size_bytes(current_setting('shared_buffers'))").fetchone()[0]
        with socket.create_server(("127.0.0.1", 0)) as s:
            self.address = f"127.0.0.1:{s.getsockname()[1]}"
        self.weir = f"postgres://pgbench@{self.address}/lake"
        (folder / "lookup.sql").write_text(
            f"\\set id random(0, {args.rows - 1})\nSELECT n, payload FROM shop.items WHERE id = :id;\n")

    def pgbench(self, url: str, cpu: Callable[[], float]) -> Figures:
        before = cpu()
        subprocess.run([self.programs / "pgbench", "-n", "-M", "prepared", "-f", "lookup.sql", "--log",
                        f"--client={self.args.clients}", f"--time={self.args.seconds}", url],
                       cwd=self.folder, stdout=subprocess.DEVNULL, check=True)
        time.sleep(0.2)  # for its backends to end
        used = cpu() - before
        (log,) = self.folder.glob("pgbench_log.*")
        with log.open() as lines:
            micros = sorted(int(line.split()[2]) for line in lines)
        log.unlink()
        return {"cpu_us": used * 1e6 / len(micros), "p99_us": micros[len(micros) * 99 // 100],
                "per_second": len(micros) / self.args.seconds}

    def lookups(self, url: str, cpu: Callable[[], float]) -> Figures:
        self.pgbench(url, cpu)  # warms the caches
        return self.medians(lambda: self.pgbench(url, cpu))

    def medians(self, measure: Callable[[], Figures]) -> Figures:
        runs = [measure() for _ in range(self.args.runs)]
        print(*runs, sep="\n", file=sys.stderr)
        return {name: round(statistics.median(run[name] for run in runs), 1) for name in runs[0]}

    def update_postgres(self, c: psycopg.Connection, stop: threading.Event) -> int:
        row, size = UPDATED_ROW.format(rows=self.args.rows), UPDATES_PER_SECOND // 10
        start, n = time.monotonic(), 0
        while not stop.wait(start + n / UPDATES_PER_SECOND - time.monotonic()):
            c.execute(f"""UPDATE shop.items i SET n = u.n FROM (SELECT {row} AS id, max(n) AS n
                FROM generate_series({n + 1}::bigint, {n + size}) n GROUP BY 1) u WHERE i.id = u.id""")
            n += size
        return round(n / (time.monotonic() - start))

    def load_postgres(self) -> None:
        with psycopg.connect(self.postgres, autocommit=True) as c:
            c.execute(f"""CREATE SCHEMA shop; CREATE TABLE shop.items AS SELECT id, 0::bigint AS n,
                {PAYLOAD.format(text="text")} AS payload FROM generate_series(0::bigint, {self.args.rows - 1}) id;
                ALTER TABLE shop.items ADD PRIMARY KEY (id)""")
            c.execute("VACUUM ANALYZE shop.items")
            c.execute("CHECKPOINT")

    def measure_postgres(self) -> Figures:
        with psycopg.connect(self.postgres, autocommit=True) as c, ThreadPoolExecutor() as pool:
            updater, stop = c.info.backend_pid, threading.Event()
            postmaster = int(process_fields(updater)[1])
            updates = pool.submit(self.update_postgres, c, stop)
            try:
                result = self.lookups(self.postgres, lambda: cpu_seconds(postmaster) - cpu_seconds(updater))
            finally:
                stop.set()
            result["updates_per_second"] = updates.result()
        return result

    def sql(self, text: str, check: bool = True) -> str:
        """Returns the last line of a result. It runs in another process than the server, which is being measured."""
        done = subprocess.run([self.args.weir + "-sql", "--lake", self.lake, "-o", "csv", text],
                              capture_output=True, text=True)
        if check and done.returncode:
            raise SystemExit(done.stderr)
        return done.stdout.strip().rpartition("\n")[2]

    def scans(self) -> int:
        """Counts the statements of closed connections that no index has answered. Only those are in the history."""
        return int(self.sql("SELECT count(*) FROM information_schema.statements WHERE who LIKE 'pgbench@%'"))

    def caught_up(self) -> bool:
        """Reports whether the index has applied the commits that arrived while it was built."""
        committed = int(self.sql(MARKER))
        time.sleep(1)
        with psycopg.connect(self.weir, autocommit=True) as c:
            return c.execute(MARKER).fetchone()[0] >= committed

    @contextlib.contextmanager
    def server(self, cache: int) -> Iterator[int]:
        log = self.folder / "server.log"
        with log.open("w") as stderr, running(
                self.args.weir + "-sql", "--lake", self.lake, "--listen", self.address, "--index-dir",
                self.folder / "index", f"--index-cache={cache // 1024}KiB", stderr=stderr) as process:
            try:  # a lookup that came too early would start a DuckDB, whose memory would count
                wait_for("the index", lambda: "index is ready" in log.read_text(), process)
                wait_for("catching up", self.caught_up, process)
                yield process.pid
            finally:
                sys.stderr.write(log.read_text())

    def freshness(self, pid: int) -> Figures:
        """Measures from the time of a commit's log file to the first lookup with its rows, beside pgbench."""
        seen: dict[int, float] = {}
        with psycopg.connect(self.weir, autocommit=True) as c, ThreadPoolExecutor() as pool:
            load = pool.submit(self.pgbench, self.weir, lambda: cpu_seconds(pid))
            while not load.done():
                seen.setdefault(c.execute(MARKER).fetchone()[0], time.time())
                time.sleep(0.002)
            load.result()
        if len(seen) < 3:
            raise SystemExit(f"lookups saw only {len(seen)} versions: use a quiet machine, or more --seconds")
        delays, previous, first, last = [], min(seen), min(seen), max(seen)
        for commit in sorted(self.lake.glob("shop/items/_delta_log/" + "[0-9]" * 20 + ".json")):
            committed = commit.stat().st_mtime
            if seen[first] < committed < seen[last]:
                n = int(self.sql(f"SELECT n FROM shop.items VERSION AS OF {int(commit.stem)} WHERE id = 0"))
                if previous < n <= last:
                    delays.append((min(at for value, at in seen.items() if value >= n) - committed) * 1000)
                previous = n
        second = sorted(seen)[1]  # the first that was seen when it arrived
        return {"commits": len(delays), "median_ms": round(statistics.median(delays)), "max_ms": round(max(delays)),
                "updates_per_second": round((last - second) / (seen[last] - seen[second]))}

    def measure_weir(self) -> Figures:
        rows, job = self.args.rows, self.folder / "items.sql"
        job.write_text(JOB.format(last=rows - 1, rate=UPDATES_PER_SECOND, row=UPDATED_ROW.format(rows=rows),
                                  payload=PAYLOAD.format(text="STRING")))
        with ThreadPoolExecutor() as pool, running(self.args.weir, "dev", job, "--dir", self.folder / "dev",
                                                   "--listen", "127.0.0.1:0", "--state-budget", "4GiB") as dev:
            loading = pool.submit(self.load_postgres)
            wait_for("the view", lambda: self.sql("SELECT count(*) FROM shop.items", check=False) == str(rows), dev)
            self.sql("CREATE INDEX ON shop.items (id) WITH (max_lag = '1h')")  # so that scans do not hide a lag
            with self.server(self.cache) as pid:
                loading.result()
                result = self.lookups(self.weir, lambda: cpu_seconds(pid))
                result["commit_to_lookup"] = self.medians(lambda: self.freshness(pid))
                result["peak_mib_with_build"] = round(peak_mib(pid))
            size = sum(f.stat().st_size for f in (self.folder / "index").rglob("*") if f.is_file())
            with self.server(size // 10) as pid:
                small = self.lookups(self.weir, lambda: cpu_seconds(pid))
                small["peak_mib_beyond_cache"] = round(peak_mib(pid) - size / 10 / MIB)
            result["postgres_beside_the_job"] = self.measure_postgres()
            with paused(dev), self.server(self.cache) as pid:
                result["without_updates"] = self.lookups(self.weir, lambda: cpu_seconds(pid))
            result.update(index_mib=size // MIB, with_a_tenth_as_cache=small, scans=self.scans())
        return result


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("weir", type=os.path.abspath, help="the program, with weir-sql beside it")
    for name, default in {"rows": 10_000_000, "seconds": 8, "runs": 3, "clients": 4}.items():
        parser.add_argument("--" + name, type=int, default=default, help="default: %(default)s")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        comparison = Comparison(args, Path(folder))
        weir, postgres = comparison.measure_weir(), comparison.measure_postgres()
        with psycopg.connect(comparison.postgres, autocommit=True) as c:
            c.execute("DROP SCHEMA shop CASCADE")
    ratios = {name: round(weir[name] / postgres[name], 2) for name in ("cpu_us", "p99_us")}
    print(json.dumps({"rows": args.rows, "clients": args.clients, "cache_mib": comparison.cache // MIB,
                      "postgres": postgres, "weir": weir, "weir_over_postgres": ratios}, indent=2))


if __name__ == "__main__":
    main()
