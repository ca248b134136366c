"""flume_tiers.py WEIR runs two tiers of agents, each as Flume and as weir agent, and compares what reaches HDFS.

An edge agent sends events to a collector by Avro RPC and through Kafka. The collector writes them to folders that are
named by their headers. Flume to Flume is the reference for Flume to Weir and for Weir to Flume.
It needs java, keytool, mvn and openssl, and runs under `with.sh kafka hdfs`.
"""

import collections
import contextlib
import functools
import gzip
import json
import os
import re
import socket
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path

HERE = Path(__file__).resolve().parent
REAL = HERE.parent.parent / ".real"
JAVA = [
    "java",
    "-Xmx384m",
    "-XX:TieredStopAtLevel=1",
    "-XX:+UseSerialGC",
    "-Dfile.encoding=UTF-8",
    "-Duser.language=en",
]
HADOOP = f"{REAL}/hdfs/jars/*"

EVENTS = [
    {
        "headers": {"host": f"web{i % 2}", "key": f"k{i % 2}", "timestamp": str(1772319599123 + i % 3 * 47_000_000)},
        "body": body,
    }
    for i, body in enumerate(["", 'ä€ "quoted" \\ \t', "x" * 300_000, *(f"event {n}" for n in range(247))])
]
SYSLOG = b"<165>1 2026-07-24T08:00:00+01:00 web2 app - - - new\n<13>1 2026-01-02T03:04:05Z web1 app - - - other\n"
TLS = "ssl=true keystore=store.p12 keystore-password=secret keystore-type=PKCS12"
DEFLATE = "compression-type=deflate"
AVRO = {"plain": "", "deflate": DEFLATE, "tls": "", "tlsdeflate": DEFLATE, "syslog": "", "stamped": ""}
KAFKA = ["channel", "bodychannel", "source", "bodysource"]

# The folder and further settings of each link's hdfs sink.
SINKS = collections.defaultdict(
    lambda: "%{dc}/%{host}/%Y-%m-%d",
    {
        "plain": "%{host}/%Y_%y_%m_%n_%d_%e_%j/%a_%A_%b_%B/%H_%k_%I_%l_%p_%M_%S_%z/%s_%t_%%/%D "
        "hdfs.timeZone=Asia/Kolkata",
        "deflate": "%d/%H%M%S_%s hdfs.round=true hdfs.roundUnit=minute hdfs.roundValue=7 "
        "hdfs.fileType=CompressedStream hdfs.codeC=gzip",
        "tls": "%[localhost]/%d_%H hdfs.round=true hdfs.roundUnit=hour hdfs.roundValue=5 "
        "hdfs.timeZone=GMT-3 hdfs.filePrefix=%{host}",
        "syslog": "%{host}/%{Facility}_%{Severity}_%{priority}_%{version}/%t",
        "stamped": "%z hdfs.rollInterval=50",  # long after the agent has become idle
        "channel": "%{dc} hdfs.fileType=SequenceFile",
        "source": "%{dc} hdfs.fileType=SequenceFile hdfs.writeFormat=Text",
        "bodychannel": "%{key}",
        "bodysource": "%{key}/%{partition}/%z",
    },
)
LINES = len(EVENTS) * (len(AVRO) + len(KAFKA) - 1) + SYSLOG.count(b"\n")
ROLL_COUNT = 100


class Agent:
    """A configuration with one channel for each link."""

    def __init__(self) -> None:
        self.settings: dict[str, str] = collections.defaultdict(str)

    def add(self, link: str, source: str, sink: str, channel: str = "type=memory capacity=1000") -> None:
        for kind, text, wiring in (
            ("sources", source, f"channels={link}"),
            ("channels", channel, ""),
            ("sinks", sink, f"channel={link}"),
        ):
            if text:
                self.settings[kind] += f" {link}"
                for setting in f"{text} {wiring}".split():
                    key, value = setting.split("=", 1)
                    self.settings[f"{kind}.{link}.{key}"] = value

    def text(self) -> str:
        return "".join(f"a.{key} = {value}\n" for key, value in self.settings.items())


def configure(run: str, port: int, keystore: bool) -> tuple[Agent, Agent]:
    """Returns the edge agent, whose links listen from port on, and the collector."""
    edge, collector = Agent(), Agent()
    for i, link in enumerate([*AVRO, *KAFKA]):
        source = f"type=http bind=127.0.0.1 port={port + i}"
        source += " interceptors=i interceptors.i.type=static interceptors.i.key=dc"
        if link == "syslog":
            source = f"type=syslogtcp host=127.0.0.1 port={port + i}"
        elif link == "stamped":
            source = f"type=seq totalEvents={len(EVENTS)} interceptors=i interceptors.i.type=timestamp"
        hdfs = (
            f"type=hdfs hdfs.fileType=DataStream hdfs.rollInterval=15 hdfs.rollSize=0 hdfs.rollCount={ROLL_COUNT} "
            f"hdfs.minBlockReplicas=1 hdfs.path={os.environ['WEIR_HDFS']}/{run}/{link}/{SINKS[link]}"
        )
        brokers = f"kafka.bootstrap.servers={os.environ['WEIR_KAFKA']}"
        topic, whole = f"{run}-{link}", not link.startswith("body")
        group = f"kafka.consumer.group.id={topic} kafka.consumer.auto.offset.reset=earliest"
        group += " kafka.consumer.isolation.level=read_committed"
        if link in AVRO:
            both, secure = f"type=avro port={port + 20 + i} {AVRO[link]}", link.startswith("tls")
            edge.add(link, source, f"{both} hostname=127.0.0.1 ssl={secure}")
            collector.add(link, f"{both} bind=127.0.0.1 {TLS if secure and keystore else ''}", hdfs)
        elif link.endswith("channel"):
            channel = f"type=org.apache.flume.channel.kafka.KafkaChannel {brokers} kafka.topic={topic}"
            channel += f" parseAsFlumeEvent={whole}"
            edge.add(link, source, "", channel)
            collector.add(link, "", hdfs, f"{channel} {group}")
        else:
            both = f"{brokers} useFlumeEventFormat={whole}"
            edge.add(link, source, f"type=org.apache.flume.sink.kafka.KafkaSink {both} kafka.topic={topic}")
            collector.add(
                link,
                f"type=org.apache.flume.source.kafka.KafkaSource {both} kafka.topics={topic} batchSize=100 {group}",
                hdfs,
            )
    return edge, collector


def call(*command: str) -> str:
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode:
        sys.exit(f"{' '.join(command)}: {done.stderr}")
    return done.stdout.strip()


@contextlib.contextmanager
def running(program: str, name: str, agent: Agent, weir: str) -> Iterator[None]:
    conf = f"{name}.conf"
    Path(conf).write_text(agent.text())
    if program == "flume":
        command = [
            *JAVA,
            "-Djavax.net.ssl.trustStore=trust.jks",
            "-Djavax.net.ssl.trustStorePassword=secret",
            "-cp",
            f"{call(str(HERE / 'flume.sh'))}/*:{HADOOP}",
            "org.apache.flume.node.Application",
            "-n",
            "a",
            "-f",
            conf,
        ]
    elif name.endswith("edge"):
        command = [weir, "agent", "--state", f"{name}-state", conf]
    else:  # keystores are not imported, so the flows get PEM files
        call(weir, "flow", "import", conf, "-o", name)
        for flow in Path(name).glob("a-tls*.yaml"):
            flow.write_text(
                flow.read_text().replace(
                    "{flume: {", f"{{flume: {{certificate: {Path.cwd()}/cert.pem, key: {Path.cwd()}/key.pem, "
                )
            )
        command = [
            weir,
            "agent",
            "--state",
            f"{name}-state",
            "--kafka",
            os.environ["WEIR_KAFKA"],
            *map(str, Path(name).glob("*.yaml")),
        ]
    with open(f"{name}.log", "wb") as log, subprocess.Popen(command, stdout=log, stderr=log) as process:
        try:
            yield
        finally:
            process.kill()


def wait_for(what: str, done: Callable[[], bool], pause: float) -> None:
    deadline = time.monotonic() + 180
    while not done():
        if time.monotonic() > deadline:
            sys.exit(f"gave up waiting for {what}: see the logs in {Path.cwd()}")
        time.sleep(pause)


def send(link: str, port: int) -> None:
    def listens() -> bool:
        with socket.socket() as s:
            return s.connect_ex(("127.0.0.1", port)) == 0

    wait_for(f"the source {link}", listens, 0.2)
    if link == "syslog":
        with socket.create_connection(("127.0.0.1", port)) as s:
            s.sendall(SYSLOG)
        return
    for i in range(0, len(EVENTS), 50):
        request = urllib.request.Request(
            f"http://127.0.0.1:{port}", json.dumps(EVENTS[i : i + 50]).encode(), {"Content-Type": "application/json"}
        )
        urllib.request.urlopen(request, timeout=60).close()


@functools.cache
def content(data: bytes) -> bytes:
    """Returns the lines of a file. Hadoop prints the keys and values of a SequenceFile."""
    if data.startswith(b"SEQ"):
        Path("file.seq").write_bytes(data)
        return call(*JAVA, "-cp", f"{HADOOP}:.", "org.apache.hadoop.fs.FsShell", "-text", "file.seq").encode() + b"\n"
    return gzip.decompress(data) if data.startswith(b"\x1f\x8b") else data


def written(run: str) -> dict[str, list[bytes]]:
    """Returns the lines of all closed files by folder and file prefix, read with Hadoop's own client."""
    lines: dict[str, list[bytes]] = collections.defaultdict(list)
    with tempfile.TemporaryDirectory() as copy:
        shell = [
            *JAVA,
            "-cp",
            f"{HADOOP}:.",
            "org.apache.hadoop.fs.FsShell",
            "-get",
            f"{os.environ['WEIR_HDFS']}/{run}",
            copy,
        ]
        # It fails while the folder is missing, or if a file is renamed meanwhile.
        Path("get.log").write_bytes(subprocess.run(shell, capture_output=True, check=False).stderr)
        for file in Path(copy, run).rglob("*"):
            name = file.relative_to(Path(copy, run))
            if (
                file.is_file()
                and file.suffix not in (".tmp", "._COPYING_")
                and not any(part[0] in "._" for part in name.parts)
            ):
                some = content(file.read_bytes()).splitlines(keepends=True)
                if len(some) > ROLL_COUNT:
                    sys.exit(f"{run}/{name} has {len(some)} lines, more than rollCount")
                lines[f"{name.parent}/{re.split('[.-]', name.name)[0]}"] += some
    return {name: sorted(some) for name, some in lines.items()}


def exchange(sender: str, receiver: str, port: int, weir: str) -> dict[str, list[bytes]]:
    run = f"{Path.cwd().name}-{sender}-{receiver}"
    for link in KAFKA:
        call(weir, "topic", "create", f"{run}-{link}", "--partitions", "1", "--kafka", os.environ["WEIR_KAFKA"])
    edge, collector = configure(run, port, receiver == "flume")
    with running(receiver, f"{run}-collector", collector, weir), running(sender, f"{run}-edge", edge, weir):
        for i, link in enumerate([*AVRO, *KAFKA]):
            if link != "stamped":
                send(link, port + i)
        wait_for(f"{LINES} lines in /{run}", lambda: sum(map(len, written(run).values())) >= LINES, 15)
    return written(run)


def main(weir: str) -> None:
    os.chdir(tempfile.mkdtemp(prefix="tiers", dir=Path(call(str(HERE / "flume.sh"))).parent))
    Path("core-site.xml").write_text("<configuration/>")
    for command in (
        "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=collector -addext subjectAltName=IP:127.0.0.1 "
        "-keyout key.pem -out cert.pem",
        "openssl pkcs12 -export -in cert.pem -inkey key.pem -passout pass:secret -out store.p12",
        "keytool -importcert -noprompt -file cert.pem -storetype JKS -keystore trust.jks -storepass secret",
    ):
        call(*command.split())
    os.environ.update(SSL_CERT_FILE=str(Path("cert.pem").resolve()), TZ="America/New_York")
    want = exchange("flume", "flume", 21500, weir)
    for sender, receiver, port in (("flume", "weir", 21540), ("weir", "flume", 21580)):
        got = exchange(sender, receiver, port, weir)
        differ = [
            f"{name}: {len(got.get(name, []))} lines, want {len(want.get(name, []))}"
            for name in got | want
            if got.get(name) != want.get(name)
        ]
        if differ:
            sys.exit(f"{sender} to {receiver} differs from flume to flume:\n" + "\n".join(sorted(differ)))
        total = sum(map(len, got.values()))
        print(f"{sender} to {receiver}: the same {total} lines under {len(got)} paths as flume to flume", flush=True)


if __name__ == "__main__":
    main(str(Path(sys.argv[1]).resolve()))
