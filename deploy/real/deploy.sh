#!/usr/bin/env bash
# deploy.sh checks what deploy/ gives to others, with the programs that will read it: Helm and
# the schemas of Kubernetes, Docker Compose, systemd, and a Prometheus that scrapes a Weir.
# It also runs the commands of Compose and systemd on loopback.
#
#	deploy/real/deploy.sh WEIR PACK    the pack of the baskets job, for the Prometheus; weir-sql is beside WEIR
#
# It takes the programs from conda-forge, by micromamba.
set -euo pipefail

PROGRAMS="kubernetes-helm=4.2.0 docker-compose=5.5.1 prometheus=2.34.0"
SCHEMAS="kubernetes-validate==1.37.0"

root=$(git -C "$(dirname "${BASH_SOURCE[0]}")" rev-parse --show-toplevel)
here=$root/.real/deploy
[ $# -eq 2 ] || { sed -n '2,/^[^#]/{/^[^#]/d;s/^# \{0,1\}//;p}' "$0" >&2; exit 2; }
weir=$(realpath "$1") pack=$(realpath "$2")
die() { echo "deploy.sh: $*" >&2; exit 1; }

if [ "$(cat "$here/.pins" 2>/dev/null)" != "$PROGRAMS $SCHEMAS" ]; then
	command -v micromamba >/dev/null || die "micromamba is missing: it installs Helm, Docker Compose and Prometheus"
	echo "deploy.sh: installing $PROGRAMS $SCHEMAS" >&2
	rm -rf "$here"
	# shellcheck disable=SC2086 # the pins are separate words
	micromamba create -y -q -p "$here/bin" -c conda-forge $PROGRAMS >&2 || die "micromamba has not all of them: $PROGRAMS"
	python3 -m venv "$here/py"
	"$here/py/bin/pip" install -q --disable-pip-version-check --no-input "$SCHEMAS" >&2
	printf %s "$PROGRAMS $SCHEMAS" >"$here/.pins"
fi
tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
bin=$here/bin/bin

# systemd wants to find what a unit starts, and who starts it
for unit in "$root"/deploy/systemd/*.service; do
	sed "s#/usr/local/bin/weir#$weir#; s/^User=.*/User=root/" "$unit" >"$tmp/$(basename "$unit")"
done
if command -v systemd-analyze >/dev/null; then
	said=$(systemd-analyze verify --man=no "$tmp"/*.service 2>&1 | grep -F "$tmp" || true)
	[ -z "$said" ] || die "$said"
	echo "systemd: the units are valid"
else
	echo "NOT RUN: systemd-analyze is missing, so the units were not verified" | tee -a "${WEIR_NOT_RUN:-/dev/null}"
fi

chart=$root/deploy/helm/weir
given=(--set "checkpoints=s3://b/checkpoints,lake=s3://b/lake,kafka=kafka:9092,config.lease=5s")
"$bin/helm" lint --quiet --strict "$chart" "${given[@]}"
for more in jobManagers.count=1 secrets=mine,sql.enabled=true,sql.spark=true,metastore.enabled=true,webhooks.enabled=true "jobManagers.storageClass=fast,nodeSelector.disk=ssd,taskManagers.stateBudget=2GiB,env[0].name=AWS_REGION,env[0].value=eu,tolerations[0].key=weir,envFrom[0].secretRef.name=bucket"; do
	"$bin/helm" template shop "$chart" "${given[@]}" --set "$more" >"$tmp/chart.yaml"
	"$here/py/bin/kubernetes-validate" --strict --quiet "$tmp/chart.yaml"
done
"$here/py/bin/python3" "$root/deploy/real/deploy_chart.py" "$bin/helm" "$here/py/bin/kubernetes-validate"
if said=$("$bin/helm" template shop "$chart" 2>&1); then die "the chart takes no bucket for an answer"; fi
grep -q "checkpoints is missing" <<<"$said" || die "$said"
if said=$("$bin/helm" template shop "$chart" "${given[@]}" --set sql.spark=true 2>&1); then die "the chart accepts sql.spark without sql.enabled"; fi
grep -q "also set sql.enabled=true" <<<"$said" || die "$said"
plain=$root/deploy/kubernetes
HELM=$bin/helm "$plain/render.sh" | diff "$plain/weir.yaml" - || die "deploy/kubernetes/weir.yaml is not what the chart gives: write it anew with render.sh"
"$here/py/bin/kubernetes-validate" --strict --quiet "$plain/weir.yaml"
echo "kubernetes: $(grep -c ^kind: "$tmp/chart.yaml") objects by the schemas"

"$bin/docker-compose" -f "$root/deploy/compose.yaml" config --quiet
echo "compose: $("$bin/docker-compose" -f "$root/deploy/compose.yaml" config --services | wc -l) services"
"$("$root/deploy/real/py.sh" postgres)" "$root/deploy/real/deploy_services.py" "$weir" "$bin/docker-compose"

python3 "$root/deploy/monitoring/check.py" "$weir" "$bin/prometheus" "$pack"
python3 "$root/deploy/monitoring/check_alerts.py" "$bin/prometheus"
