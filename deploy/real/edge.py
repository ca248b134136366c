"""What edge.sh writes and checks; it is no command of its own."""
import json
import os
import shutil
import sys
import time

WORDS = "order payment session customer checkout basket delivery refund stock invoice carrier retry".split()


def line(name, i):
    w = WORDS
    return (f"{name} {i:09d} 2026-12-24T08:00:{i % 60:02d} INFO [worker-{i % 16}] com.shop.Orders {w[i % 12]} {w[i * 7 % 11]} "
            f"id={i * 2654435761 % 2**32:08x} customer={i * 40503 % 10**6} took {i % 900}ms {w[i * 5 % 12]} {w[i * 3 % 12]} {w[i % 11]}\n")


def write(folder, megabytes):
    """Two logs, one rotated by renaming it, one by copying and cutting it; about 80 s for 1,000 MB."""
    part, began, total, counts = 32 << 20, time.monotonic(), 0, {"renamed": 0, "copied": 0}
    files = {n: open(f"{folder}/{n}.log", "a", buffering=1 << 16) for n in counts}
    sizes, turns = dict.fromkeys(counts, 0), 0
    while total < megabytes << 20:
        for n, f in files.items():
            text = "".join(line(n, i) for i in range(counts[n], counts[n] + 2000))
            f.write(text)
            f.flush()
            counts[n] += 2000
            total += len(text)
            sizes[n] += len(text)
            if sizes[n] < part:
                continue
            sizes[n], turns = 0, turns + 1
            old = f"{folder}/{n}.log-{20260000 + turns}"
            if n == "renamed":
                os.rename(f"{folder}/{n}.log", old)
                f.close()
                files[n] = open(f"{folder}/{n}.log", "a", buffering=1 << 16)
            else:
                shutil.copyfile(f"{folder}/{n}.log", old)
                os.truncate(f"{folder}/{n}.log", 0)
        ahead = total / (12.5 * 2**20) - (time.monotonic() - began)
        if ahead > 0:
            time.sleep(ahead)
    print(sum(counts.values()), *(f"{n}={c}" for n, c in counts.items()))


def check(total, *counts):
    """Every line once, in order per log."""
    want = dict(c.split("=") for c in counts)
    seen, faults = dict.fromkeys(want, 0), 0
    for text in sys.stdin:
        name, number = text.split(" ", 2)[:2]
        if int(number) != seen[name]:
            faults += 1
            if faults < 10:
                print(f"{name}: line {int(number)} where {seen[name]} was to come")
        seen[name] = int(number) + 1
    missing = {n: int(c) - seen[n] for n, c in want.items() if int(c) != seen[n]}
    if faults or missing:
        sys.exit(f"{faults} lines are not in order, missing: {missing}")
    print(f"{total} lines of {len(want)} logs, each once and in order")


def once(path, megabytes):
    n, size = 0, 0
    with open(path, "w") as f:
        while size < megabytes << 20:
            size += f.write("".join(line("app", i) for i in range(n, n + 1000)))
            n += 1000
    print(n)


def compare(lines, otel_cpu, otel_mb, weir_cpu, weir_mb):
    n, theirs, ours = int(lines), float(otel_cpu), float(weir_cpu)
    print(f"collector {n / theirs:.0f} lines per CPU second, {otel_mb} MB; weir agent {n / ours:.0f}, {weir_mb} MB: {theirs / ours:.1f} times the lines")
    if theirs < 2 * ours or int(weir_mb) > int(otel_mb):
        sys.exit("weir agent is to have twice the lines and no more memory")


def flume(logs, spool, kafka):
    """A Flume file with what it reads."""
    here, n = os.getcwd(), 0
    for path, count in ((f"{logs}/app.log", 20000), (f"{logs}/till.log", 5000), (f"{spool}/a.txt", 3000), (f"{spool}/b.txt", 1)):
        with open(path, "w") as f:
            for i in range(count):
                f.write(["ä€ umlaut user=ann\n", "\n", "tab\tuser=ben \"quoted\" \\ {x}\r\n", "DEBUG nothing\n"][i % 4] if i % 10 == 0 else line("x", i))
                n += 1
        os.utime(path, (0, 0))
    with open("flume.conf", "w") as f:
        f.write(f"""a1.sources = r1 r2
a1.channels = c1
a1.sinks = k1
a1.sources.r1.type = TAILDIR
a1.sources.r1.positionFile = {here}/positions.json
a1.sources.r1.filegroups = f1
a1.sources.r1.filegroups.f1 = {here}/{logs}/.*log
a1.sources.r1.channels = c1
a1.sources.r1.interceptors = i1 i2
a1.sources.r1.interceptors.i1.type = timestamp
a1.sources.r1.interceptors.i2.type = regex_extractor
a1.sources.r1.interceptors.i2.regex = user=(\\\\w+)
a1.sources.r1.interceptors.i2.serializers = s1
a1.sources.r1.interceptors.i2.serializers.s1.name = key
a1.sources.r2.type = spooldir
a1.sources.r2.channels = c1
a1.sources.r2.interceptors = i1
a1.sources.r2.interceptors.i1.type = static
a1.sources.r2.interceptors.i1.key = key
a1.sources.r2.interceptors.i1.value = spool
a1.channels.c1.type = file
a1.channels.c1.checkpointDir = {here}/flume-checkpoint
a1.channels.c1.dataDirs = {here}/flume-data
a1.sinks.k1.type = org.apache.flume.sink.kafka.KafkaSink
a1.sinks.k1.channel = c1
a1.sinks.k1.kafka.bootstrap.servers = {kafka}
a1.sinks.k1.kafka.topic = edge-TOPIC
a1.sources.r2.spoolDir = {here}/{spool}
""")
    print(n)


def records():
    """Keys and values, sorted: sources race."""
    for r in sorted(json.dumps([r.get("key"), r.get("value")]) for r in map(json.loads, sys.stdin)):
        print(r)


def count():
    print(sum(p["committed"] - p["start"] for p in json.load(sys.stdin)["partitions"]))


def pom(version):
    parts = [("", "flume-ng-node"), (".flume-ng-sources", "flume-taildir-source"), (".flume-ng-channels", "flume-file-channel"), (".flume-ng-sinks", "flume-ng-kafka-sink"),
             (".flume-ng-sources", "flume-kafka-source"), (".flume-ng-channels", "flume-kafka-channel"), (".flume-ng-sinks", "flume-hdfs-sink")]
    all_ = [(f"org.apache.flume{g}", a, version) for g, a in parts] + [("org.slf4j", "slf4j-simple", "1.7.32")]
    print('<project xmlns="http://maven.apache.org/POM/4.0.0"><modelVersion>4.0.0</modelVersion><groupId>local</groupId><artifactId>real-flume</artifactId><version>1</version>'
          "<packaging>pom</packaging><dependencies>"
          + "".join(f"<dependency><groupId>{g}</groupId><artifactId>{a}</artifactId><version>{v}</version></dependency>" for g, a, v in all_) + "</dependencies></project>")


if __name__ == "__main__":
    name, args = sys.argv[1], sys.argv[2:]
    if name in ("write", "once"):
        args[-1] = int(args[-1])
    {"write": write, "check": check, "once": once, "compare": compare, "flume": flume, "records": records, "count": count, "pom": pom}[name](*args)
