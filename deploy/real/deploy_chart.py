"""Renders the chart with pod settings and its optional objects, and checks where each value arrives.

deploy.sh runs it as: deploy_chart.py HELM KUBERNETES-VALIDATE
"""

import json
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

import yaml

HELM, VALIDATE = sys.argv[1:]
CHART = Path(__file__).parents[1] / "helm/weir"
ROLES = {"jobManagers": "jobmanager", "taskManagers": "taskmanager", "sql": "sql", "metastore": "metastore"}
ALL_SERVERS = "checkpoints=s3://b/c,lake=s3://b/l,sql.enabled=true,sql.spark=true,metastore.enabled=true"


def helm(values: dict[str, Any]) -> subprocess.CompletedProcess[str]:
    command = [HELM, "template", "shop", str(CHART), "-f", "-", "--set", ALL_SERVERS + ",webhooks.enabled=true"]
    return subprocess.run(command, input=json.dumps(values), capture_output=True, text=True)


def render(values: dict[str, Any]) -> list[Any]:
    done = helm(values)
    assert done.returncode == 0, done.stderr
    objects = list(yaml.safe_load_all(done.stdout))
    with tempfile.NamedTemporaryFile("w", suffix=".yaml") as file:
        yaml.safe_dump_all((o for o in objects if o["kind"] != "ServiceMonitor"), file)  # no type of Kubernetes
        subprocess.run([VALIDATE, "--strict", "--quiet", file.name], check=True)
    return objects


def of_kind(objects: list[Any], *kinds: str) -> dict[str, Any]:
    return {o["metadata"]["name"].removeprefix("shop-"): o for o in objects if o["kind"] in kinds}


def workloads(objects: list[Any]) -> dict[str, Any]:
    return of_kind(objects, "StatefulSet", "Deployment")


def contains(whole: Any, part: Any) -> bool:
    if isinstance(part, dict):
        return all(key in whole and contains(whole[key], value) for key, value in part.items())
    return all(item in whole for item in part) if isinstance(part, list) else whole == part


def settings(word: str, user: int) -> dict[str, Any]:
    """Returns a value for every pod setting."""
    term = {"matchExpressions": [{"key": word, "operator": "Exists"}]}
    return {
        "affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}},
        "annotations": {"owner": word},
        "containerSecurityContext": {"runAsGroup": user},
        "extraVolumeMounts": [{"name": word, "mountPath": "/" + word}],
        "extraVolumes": [{"name": word, "emptyDir": {}}],
        "imagePullSecrets": [{"name": word}],
        "nodeSelector": {"pool": word},
        "podAnnotations": {"note": word},
        "podLabels": {"team": word},
        "podSecurityContext": {"runAsUser": user},
        "priorityClassName": word,
        "tolerations": [{"key": word}],
        "topologySpreadConstraints": [{"maxSkew": 1, "topologyKey": word, "whenUnsatisfiable": "DoNotSchedule"}],
    }


def settings_of(workload: Any) -> dict[str, Any]:
    """Returns the fields of a workload under the names of the chart's values."""
    template = workload["spec"]["template"]
    pod, container = template["spec"], template["spec"]["containers"][0]
    return pod | {
        "annotations": workload["metadata"].get("annotations"),
        "containerSecurityContext": container["securityContext"],
        "extraVolumeMounts": container["volumeMounts"],
        "extraVolumes": pod["volumes"],
        "podAnnotations": template["metadata"].get("annotations"),
        "podLabels": template["metadata"]["labels"],
        "podSecurityContext": pod["securityContext"],
    }


def check_roles() -> None:
    schema = json.loads((CHART / "values.schema.json").read_text())
    shared, own = settings("shared", 2000), settings("own", 1000680000)
    assert shared.keys() == schema["definitions"]["pods"]["properties"].keys()
    defaults = workloads(render({}))
    for key, role in ROLES.items():
        for name, workload in workloads(render(shared | {key: own})).items():
            got, default = settings_of(workload), settings_of(defaults[name])
            assert contains(got, own if name == role else shared), (key, name, got)
            assert ("shared" if name == role else '"own"') not in json.dumps(workload), (key, name, got)
            default["podSecurityContext"].pop("runAsUser", None)
            kept = {field: value for field, value in default.items() if value and field != "containers"}
            assert contains(got, kept), (key, name, got)
            assert workload["spec"]["selector"] == defaults[name]["spec"]["selector"]


def check_overrides() -> None:
    """A role can also take something away, with false, null or an empty list."""
    apart = {"requiredDuringSchedulingIgnoredDuringExecution": [{"topologyKey": "zone"}]}
    values = {
        "podLabels": {"team": "data"},
        "tolerations": [{"key": "gpu"}],
        "podSecurityContext": {"fsGroup": None},
        "sql": {
            "podLabels": {"tier": "front"},
            "tolerations": [],
            "affinity": {"podAntiAffinity": apart},
            "podSecurityContext": {"runAsUser": None},
            "containerSecurityContext": {"readOnlyRootFilesystem": False},
        },
    }
    got = settings_of(workloads(render(values))["sql"])
    assert contains(got["podLabels"], {"team": "data", "tier": "front"}), got
    assert "tolerations" not in got and got["affinity"] == {"podAntiAffinity": apart}, got
    assert not got["podSecurityContext"].get("runAsUser") and not got["podSecurityContext"].get("fsGroup"), got
    assert got["containerSecurityContext"]["readOnlyRootFilesystem"] is False, got


def open_ports(objects: list[Any], client: dict[str, str]) -> set[tuple[str, int]]:
    """Applies the NetworkPolicy to a pod with these labels, and returns the roles and ports that it can reach."""
    policy = of_kind(objects, "NetworkPolicy")["shop"]["spec"]
    assert policy["policyTypes"] == ["Ingress"]
    rules = [
        rule
        for rule in policy["ingress"]
        if "from" not in rule or any(contains(client, peer["podSelector"]["matchLabels"]) for peer in rule["from"])
    ]
    reached = set()
    for role, workload in workloads(objects).items():
        pod = settings_of(workload)
        assert contains(pod["podLabels"], policy["podSelector"]["matchLabels"])
        for port in pod["containers"][0]["ports"]:
            if any("ports" not in r or any(p["port"] in port.values() for p in r["ports"]) for r in rules):
                reached.add((role, port["containerPort"]))
    return reached


def check_network_policy() -> None:
    public = {("jobmanager", 8081), ("taskmanager", 8443), ("sql", 5433), ("sql", 15002), ("metastore", 9083)}
    private = {("jobmanager", 6123), ("jobmanager", 8082), ("taskmanager", 6124), ("taskmanager", 8082)}
    reports = {"from": [{"podSelector": {"matchLabels": {"app": "reports"}}}], "ports": [{"port": 5433}]}
    default = render({"networkPolicy": {"enabled": True}})
    closed = render({"networkPolicy": {"enabled": True, "allowExternal": False, "extraIngress": [reports]}})
    for workload in workloads(default).values():
        labels = settings_of(workload)["podLabels"]
        assert open_ports(default, labels) == open_ports(closed, labels) == public | private
        of_other_release = labels | {"app.kubernetes.io/instance": "other"}
        assert open_ports(default, of_other_release) == public
        assert open_ports(closed, of_other_release) == set()
    assert open_ports(closed, {"app": "reports"}) == {("sql", 5433)}


def check_ingress_and_monitor() -> None:
    tls = [{"secretName": "public", "hosts": ["*.example.com"]}]
    hosts = [{"host": "a.example.com"}, {"host": "b.example.com", "paths": [{"path": "/api", "pathType": "Exact"}]}]
    ingress = {"enabled": True, "className": "nginx", "annotations": {"a": "b"}, "hosts": hosts, "tls": tls}
    monitor = {"enabled": True, "tokenSecret": "viewer", "labels": {"release": "prometheus"}}
    objects = render({"ingress": ingress, "serviceMonitor": monitor})
    services = of_kind(objects, "Service")

    got = of_kind(objects, "Ingress")["jobmanager"]
    assert contains(got["metadata"]["annotations"], {"a": "b", "nginx.ingress.kubernetes.io/backend-protocol": "HTTPS"})
    assert contains(got["spec"], {"ingressClassName": "nginx", "tls": tls})
    paths = [path for rule in got["spec"]["rules"] for path in rule["http"]["paths"]]
    assert [(p["path"], p["pathType"]) for p in paths] == [("/", "Prefix"), ("/api", "Exact")]
    for backend in (p["backend"]["service"] for p in paths):
        assert backend["port"] | {"port": 8081} in services[backend["name"]]["spec"]["ports"]

    got = of_kind(objects, "ServiceMonitor")["jobmanager"]
    selector, [endpoint] = got["spec"]["selector"]["matchLabels"], got["spec"]["endpoints"]
    assert [name for name, s in services.items() if contains(s["metadata"]["labels"], selector)] == ["jobmanager"]
    assert {"name": endpoint["port"], "port": 8081} in services["jobmanager"]["spec"]["ports"]
    assert endpoint["authorization"]["credentials"]["name"] == "viewer"
    assert got["metadata"]["labels"]["release"] == "prometheus"


def check_refusals() -> None:
    mistakes: dict[str, dict[str, Any]] = {
        "ingress.hosts is missing": {"ingress": {"enabled": True}},
        "ingress.tls is missing": {"ingress": {"enabled": True, "hosts": [{"host": "a.example.com"}]}},
        "ingress.tls lacks the host a.example.com": {
            "ingress": {"enabled": True, "hosts": [{"host": "a.example.com"}], "tls": [{"hosts": ["b.example.com"]}]}
        },
        "set taskManagers.leaveWithin": {"env": [{"name": "WEIR_LEAVE_WITHIN", "value": "2m"}]},
        "--reset-then-reuse-values": {"networkPolicy": None},
        "serviceMonitor.tokenSecret is missing": {"serviceMonitor": {"enabled": True}},
        "'afinity' not allowed": {"sql": {"afinity": {}}},
        "/taskManagers/extraVolumes": {"taskManagers": {"extraVolumes": {"name": "a"}}},
        "app.kubernetes.io/component": {"podLabels": {"app.kubernetes.io/component": "sql"}},
    }
    for cause, values in mistakes.items():
        done = helm(values)
        assert done.returncode != 0 and cause in done.stderr, (values, done.stderr)


for check in check_roles, check_overrides, check_network_policy, check_ingress_and_monitor, check_refusals:
    check()
print("chart: the pod settings of each role, the NetworkPolicy, the Ingress and the ServiceMonitor")
