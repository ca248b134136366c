"""Measures the figures of docs/benchmarks.md and README.md, and writes their tables and charts. make bench runs it.

A command's output is kept in --dir, and the command does not run again while it is there. The results of each complete
part go to bench/results, from which the pages are written.
"""

import argparse
import json
import os
import re
import subprocess
import sys
import textwrap
import time
from collections.abc import Callable
from dataclasses import dataclass
from html import escape
from pathlib import Path
from statistics import geometric_mean
from typing import Any

ROOT = Path(__file__).resolve().parent.parent
MIB = 1 << 20
Results = list[dict[str, Any]]  # the lines of -o json, each with its "command"
Table = list[list[Any]]  # the first row has the headings


@dataclass
class Section:
    table: Table
    title: str  # of the chart
    bars: Table  # a label and one or two series
    headline: str = ""  # replaces the cell of README.md that follows the link to the section


class AtLeast(float):
    """A lower bound."""


def show(value: Any) -> str:
    """Rounds a number to two significant digits, or to a whole number if it has more."""
    if isinstance(value, str):
        return value
    if isinstance(value, AtLeast):
        return f">{int(value) if value >= 10 else int(value * 10) / 10}"
    return f"{value:,.0f}" if value >= 9.95 else f"{value:#.2g}"


def nexmark(results: Results) -> Section:
    def ratio(r: dict[str, Any], backend: str) -> float | str:
        if "error" in r[backend]:
            return "no result"
        value = r[backend]["cpu_seconds"] / r["rel"]["cpu_seconds"]
        return AtLeast(value) if r[backend].get("timed_out") else value

    head = ["Query", "Flink with RocksDB ÷ Weir", "Flink with heap ÷ Weir", "Weir: K events per CPU second"]
    rows: Table = [[r["query"], ratio(r, "flink"), ratio(r, "flink_heap"), r["rel"]["events_per_cpu_second"] / 1000]
                   for r in results]
    both = [row for row in rows if "no result" not in row and row[0] != "kafka"]
    rocks, heap = (show(geometric_mean(row[i] for row in both)) for i in (1, 2))
    return Section([head, *rows, [f"Geometric mean of {len(both)}", rocks, heap, ""]],
                   "CPU time for the same SQL", [row[:3] for row in [head, *both]],
                   f"Flink needs {rocks} times the CPU time with RocksDB, and {heap} times with its heap backend, "
                   f"in the geometric mean of {len(both)} queries.")


def pyspark(results: Results) -> Section:
    ratio = {r["case"]: r["spark"]["cpu_seconds"] / r["weir"]["cpu_seconds"] for r in results}
    table = [["Script", "Weir: s", "Spark: s", "Weir: CPU s", "Spark: CPU s", "CPU: Spark ÷ Weir"],
             *([r["case"], *(r[engine][unit] for unit in ("seconds", "cpu_seconds") for engine in ("weir", "spark")),
                ratio[r["case"]]] for r in results)]
    return Section(table, "From the start of a script to its end", [[row[0], *row[3:5]] for row in table],
                   f"From start to end, Spark needs {show(ratio['tpch'])} times the CPU time for TPC-H at scale 1, "
                   f"and {show(ratio['stream'])} times for a stream of 5 million events.")


def mainjob(results: Results) -> Section:
    names = {"kafka-actor-delta": "Go: keyed state, to Delta", "kafka-clean-delta": "Go: filter, to Delta",
             "kafka-flow-delta": "Flow: filter, to Delta", "kafka-count": "Go: keyed count",
             "kafka-nothing": "Go: discard"}
    rate = {r["workload"]: r["events_per_cpu_second"] for r in results}
    table: Table = [["Job", "K records per CPU second"], *([names[w], rate[w] / 1000] for w in names if w in rate)]
    return Section(table, "JSON records from Kafka", table,
                   f"A Go job with keyed state processes {show(rate['kafka-actor-delta'] / 1e6)} million records "
                   "per CPU second, exactly once.")


def latency(results: Results) -> Section:
    table: Table = [["Guarantee, checkpoint interval", "p50, ms", "p99, ms", "p99.9, ms"]]
    for r in results:
        name = "{guarantee}, {checkpoint_interval}".format(**r["settings"]).replace("_", " ")
        table.append([name, *(r["latency"][p] for p in ("p50_ms", "p99_ms", "p99_9_ms"))])
    return Section(table, "From Kafka to Kafka", [row[:3] for row in table])


def fleet(results: Results) -> Section:
    value = {f["name"]: f["value"] for f in results[0]["figures"]}
    units = {"cost": "Requests, dollars a month", "CPU": "CPU, % of a core", "memory": "Memory, MiB"}
    delays = {"delay of each further job, median": "Median delay that each further job adds, s",
              "delay from the topic to the last view, median": "Median delay from the topic to the fifth view, s"}
    table: Table = [[f"{results[0]['views']} views", "Idle", "Busy"]]
    table += [[label, value["idle " + name], value["busy " + name]] for name, label in units.items()]
    table += [[label, "", value[name]] for name, label in delays.items()]
    return Section(table, f"What the requests of {table[0][0]} cost", table[:2])


def state(results: Results) -> Section:
    (r,) = results
    sizes: Table = [["All state, MiB", r["loaded_bytes"] / MIB], ["Peak memory, MiB", r["rss_bytes"] / MIB],
                    ["Upload per checkpoint, MiB", r["epoch_p50_bytes"] / MIB]]
    return Section([["Measure", "Result"], *sizes, ["Loading all keys, s", r["load_seconds"]],
                    ["Checkpoint duration, median, ms", r["epoch_p50_ms"]],
                    ["Pause in processing per checkpoint, p99, ms", r["held_p99_ms"]],
                    ["From restore to the first record, ms", r["restore_to_first_record_ms"]]],
                   "State larger than memory", [["", "Size"], *sizes])


def cluster(results: Results) -> Section:
    (r,) = results
    table: Table = [["Event", "Seconds"], ["The leader is killed", r["leader_lost_s"]],
                    ["A worker process is killed", r["worker_lost_s"]], ["A task manager is killed", r["node_lost_s"]]]
    pauses = {"moved_key": "Rescale: a key that moves", "other_key": "Rescale: a key that stays",
              "upgrade": "Upgrade of the job", "checkpoint": "Ordinary checkpoints"}
    table += [[label, r[name + "_pause_ms"] / 1000] for name, label in pauses.items()]
    size = f"{show(r['state_bytes'] / MIB / 1024)} GiB of state"
    return Section(table, f"{size}, {show(r['rows_per_second'] / 1000)} K rows per second", table,
                   f"A job with {size} resumes {show(r['node_lost_s'])} s after its task manager is killed.")


LATENCY = "weir bench mainjob -w latency --idle 0 --floor 0"
# A part has the anchor of its section, the function that fills it, and its commands.
PARTS: dict[str, tuple[str, Callable[[Results], Section], list[str]]] = {
    "mainjob": ("throughput-from-kafka", mainjob, ["weir bench mainjob"]),
    "latency": ("latency", latency, [f"{LATENCY} --guarantee none", f"{LATENCY} --checkpoint-interval 100ms", LATENCY]),
    "state": ("large-state", state, ["weir bench state --state-budget 512MiB --epochs 100 --cold-keys 200k"]),
    "fleet": ("many-views-on-a-slow-object-store", fleet, ["weir bench fleet --views 100 --duration 1m"]),
    "cluster": ("failover-and-rescaling", cluster, ["weir bench cluster --repeat 1"]),
    "pyspark": ("pyspark-scripts", pyspark,
                [f"deploy/real/spark.sh beside weir bench pyspark {case}" for case in ("small", "tpch", "stream")]),
    "nexmark": ("nexmark", nexmark,
                ["weir bench nexmark --sql --beside flink --events 1M --flink-timeout 45s --check-rows=false"]),
}


def measure(command: str, folder: Path) -> str:
    kept = folder / (re.sub(r"\W+", "-", command) + ".json")
    print(command, flush=True)
    if kept.exists():
        print(f"  kept from {time.ctime(kept.stat().st_mtime)}: delete {kept} to measure again", flush=True)
    else:
        folder.mkdir(parents=True, exist_ok=True)
        partial, start = kept.with_suffix(".partial"), time.monotonic()
        with partial.open("w") as out:
            subprocess.run([*command.split(), "-o", "json"], cwd=ROOT, stdout=out, check=True,
                           env=os.environ | {"PATH": f"{ROOT / 'bin'}:{os.environ['PATH']}"})
        partial.rename(kept)
        print(f"  took {time.monotonic() - start:.0f} s", flush=True)
    objects = re.split(r"\n(?=\{)", kept.read_text())  # some commands indent theirs
    return "".join(json.dumps({"command": command} | json.loads(text)) + "\n" for text in objects)


def chart(section: Section) -> str:
    (_, *series), *rows = section.bars
    colors = ["#0a7d74", "#e0a458"]
    left = 24 + 7 * max(len(row[0]) for row in rows)
    scale = (660 - left) / max(value for row in rows for value in row[1:])

    def bar(x: int, y: int, width: float, color: str, text: str) -> str:
        return (f'<rect x="{x}" y="{y}" width="{max(width, 1):.0f}" height="11" fill="{color}"/>'
                f'<text x="{x + width + 5:.0f}" y="{y + 10}">{escape(text)}</text>')

    shapes = [f'<text x="12" y="22" font-size="14" font-weight="bold">{escape(section.title)}</text>']
    shapes += [bar(12 + 210 * i, 32, 11, colors[i], name) for i, name in enumerate(series)]
    y = 58
    for label, *values in rows:
        shapes.append(f'<text x="{left - 8}" y="{y + 4 + 6 * len(values)}" text-anchor="end">{escape(label)}</text>')
        shapes += [bar(left, y + 12 * i, value * scale, colors[i], show(value)) for i, value in enumerate(values)]
        y += 12 * len(values) + 7
    return "\n".join([f'<svg xmlns="http://www.w3.org/2000/svg" width="720" height="{y + 6}" font-family="sans-serif" '
                      'font-size="12">', '<rect width="100%" height="100%" fill="#fff"/>', *shapes, "</svg>\n"])


def markdown(name: str, section: Section, results: Results) -> str:
    head, *rows = ("| " + " | ".join(map(show, row)) + " |" for row in section.table)
    runs = [r.get("rel", r) for r in results]
    machines = sorted({"{cores} cores of an {cpu}".format(**r["machine"]).replace("(R)", "") for r in runs})
    commits = sorted({r["commit"] for r in runs})
    load = max(r["machine"]["load_average"] for r in runs)
    origin = (f"[Measured](../bench/results/{name}.json) at {' and '.join(commits)} on {' and '.join(machines)}, "
              f"with a load average of up to {load:.1f} at the start:")
    return "\n".join([f"![{section.title}](images/bench-{name}.svg)", "",
                      head, "|---" + "|--:" * (len(section.table[0]) - 1) + "|", *rows, "", textwrap.fill(origin, 120),
                      "", "```sh", *dict.fromkeys(r["command"] for r in results), "```"])


def replace(text: str, start: str, end: str, new: str) -> str:
    before, _, rest = text.partition(start)
    if end not in rest:
        sys.exit(f"README.md or docs/benchmarks.md lacks {start!r} followed by {end!r}: put it back")
    return before + start + new + rest[rest.index(end):]


def render() -> dict[Path, str]:
    """Returns the pages and charts as they must be. A part without results is left as it is."""
    page, readme = ROOT / "docs/benchmarks.md", ROOT / "README.md"
    files = {path: path.read_text() for path in (page, readme)}
    for path in sorted(ROOT.glob("bench/results/*.json")):
        name, results = path.stem, [json.loads(line) for line in path.read_text().splitlines()]
        anchor, fill, _ = PARTS[name]
        section = fill(results)
        files[ROOT / f"docs/images/bench-{name}.svg"] = chart(section)
        files[page] = replace(files[page], f"<!-- make bench: {name} -->", "<!-- end -->",
                              f"\n\n{markdown(name, section, results)}\n\n")
        if section.headline:
            files[readme] = replace(files[readme], f"benchmarks.md#{anchor}) |", "|\n", f" {section.headline} ")
    return files


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("parts", nargs="*", help="what to measure: all, or some of " + ", ".join(PARTS))
    parser.add_argument("--dir", type=Path, default=ROOT / "bin/bench", help="default: bin/bench")
    parser.add_argument("--check", action="store_true", help="fail if a page is out of date, instead of writing it")
    args = parser.parse_args()
    if unknown := set(args.parts) - {"all", *PARTS}:
        parser.error(f"there is no part {min(unknown)}: want all, or some of {', '.join(PARTS)}")
    failures = []
    for name in PARTS if "all" in args.parts else args.parts:
        try:
            lines = "".join(measure(command, args.dir) for command in PARTS[name][2])
            (ROOT / f"bench/results/{name}.json").write_text(lines)
        except subprocess.CalledProcessError:
            failures.append(f"{name} failed, as shown above, and keeps its old figures: make bench resumes there")
    for path, text in render().items():
        if not args.check:
            path.write_text(text)
        elif not path.exists() or path.read_text() != text:
            failures.append(f"{path.relative_to(ROOT)} differs from bench/results: run python3 bench/figures.py")
    sys.exit("\n".join(failures) or None)


if __name__ == "__main__":
    main()
