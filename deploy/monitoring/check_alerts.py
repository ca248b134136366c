"""Lets a Prometheus scrape the metrics of jobs in trouble, and fails unless exactly the right alerts are raised.

check_alerts.py PROMETHEUS
"""

import json
import socket
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

METRICS = """\
weir_job_manager_leads 1
weir_job_phase{pipeline="healthy",phase="running"} 1
weir_job_idle{pipeline="healthy"} 0
weir_checkpoint_last_completed_seconds{pipeline="healthy"} NOW
weir_job_phase{pipeline="standing",phase="running"} 1
weir_job_idle{pipeline="standing"} 0
weir_checkpoint_last_completed_seconds{pipeline="standing"} 1000
weir_job_phase{pipeline="failing",phase="running"} 1
weir_job_idle{pipeline="failing"} 0
weir_job_phase{pipeline="idle",phase="running"} 1
weir_job_idle{pipeline="idle"} 1
weir_job_phase{pipeline="stopped",phase="running"} 0
weir_job_phase{pipeline="stopped",phase="finished"} 1
"""
EXPECTED = {("WeirCheckpointsStand", "standing"), ("WeirNoCheckpointCompletes", "failing")}


class Metrics(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(200)
        self.end_headers()
        self.wfile.write(METRICS.replace("NOW", str(time.time())).encode())

    def log_message(self, format: str, *args: object) -> None:
        """Keeps the scrapes out of the output."""


def raised(port: int) -> set[tuple[str, str]]:
    """Returns the name and the pipeline of each alert, also of those that have not lasted long enough to fire."""
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/api/v1/alerts", timeout=10) as response:
            alerts = json.load(response)["data"]["alerts"]
    except OSError:  # it is still starting
        return set()
    return {(a["labels"]["alertname"], a["labels"].get("pipeline", "")) for a in alerts}


def main(prometheus: str) -> int:
    with socket.socket() as free:
        free.bind(("127.0.0.1", 0))
        port = free.getsockname()[1]
    with tempfile.TemporaryDirectory() as tmp, HTTPServer(("127.0.0.1", 0), Metrics) as weir:
        threading.Thread(target=weir.serve_forever, daemon=True).start()
        config = {
            "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
            "rule_files": [str(Path(__file__).resolve().with_name("rules.yml"))],
            "scrape_configs": [
                {"job_name": "weir", "static_configs": [{"targets": [f"127.0.0.1:{weir.server_port}"]}]}
            ],
        }
        Path(tmp, "prometheus.yml").write_text(json.dumps(config))
        command = [prometheus, "--log.level=error", f"--web.listen-address=127.0.0.1:{port}"]
        with subprocess.Popen(command, cwd=tmp) as process:
            try:
                deadline = time.monotonic() + 60
                while (got := raised(port)) != EXPECTED and time.monotonic() < deadline and process.poll() is None:
                    time.sleep(0.5)
            finally:
                process.terminate()
        weir.shutdown()
    print(f"monitoring: the alerts are {sorted(got)}" + ("" if got == EXPECTED else f", and not {sorted(EXPECTED)}"))
    return 0 if got == EXPECTED else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
