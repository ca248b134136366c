package kubernetes

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// previousRelease is the commit whose chart is installed first.
const previousRelease = "4f757cd2"

// installedValues are set besides those of newRelease.
const installedValues = `image: example.com/weir:v1
pullPolicy: Always
kafka: 127.0.0.1:9
keys: weir-keys
serviceAccount: weir
config: {lease: 10s, keep-jobs: 5}
jobManagers: {count: "3", storage: 1Gi, storageClass: fast, resources: {limits: {memory: 2Gi}}}
taskManagers: {count: 2, slots: 2, leaveWithin: 2m, stateBudget: 64MiB, localStorage: 1Gi, resources: {requests: {cpu: 1}}}
nodeSelector: {disk: ssd}
tolerations: [{key: weir, operator: Exists}]
`

// An installation of the previous chart is upgraded with its values, pod by pod, while a job runs. An update whose job
// manager does not become ready stops at that pod.
func TestUpgrade(t *testing.T) {
	testenv.Part(t, "releases")
	r := newRelease(t, installedValues)
	rig.Run(t, exec.Command("bash", "-o", "pipefail", "-c", `git -C "$1" archive "$2" deploy/helm | tar x -C "$3"`, "bash", testenv.Root(t), previousRelease, r.dir))
	r.mustHelm("install", "weir", filepath.Join(r.dir, "deploy/helm/weir"), "-f", r.values,
		"--set", "image=example.com/weir:v0")
	r.awaitRollout()
	// The input is in the bucket, because a job that reads a local folder is not moved back to a replaced pod.
	rig.WriteFile(t, filepath.Join(r.inputFolder, "1.jsonl"), "{\"id\": 1}\n")
	flow := fmt.Sprintf("flow: orders\nsource: {files: {path: %q, watch: 1s, fields: {id: long}}}\nsteps: [{select: {id: id}}]\nsink: {delta: bronze.orders}\n", r.input)
	r.weir("run", rig.WriteFile(t, filepath.Join(r.dir, "orders.yaml"), flow), "-p", "2", "--checkpoint-interval", "2s")
	r.restarts()
	old := r.matching(nil)

	t.Log("helm upgrade --reuse-values, which has none of the new defaults")
	r.mustHelm("upgrade", "weir", r.chart, "--reuse-values", "--set", "image=example.com/weir:v1")
	r.awaitRollout()
	for _, p := range old {
		if !p.gone.Load() {
			t.Errorf("%s was not replaced", p.Metadata.Name)
		}
	}
	if n := r.restarts(); n != 0 {
		t.Errorf("the job restarted %d times:\n%s", n, r.weir("history", "orders"))
	}
	if grace := r.pod("weir-taskmanager-0").Spec.TerminationGracePeriodSeconds; grace != 240 {
		t.Errorf("the grace period is %d s, want 90 + 120 + 30", grace)
	}
	got := strings.Replace(r.mustHelm("get", "manifest", "weir"), "settings-version: 2", "settings-version: 1", 1) // it is the revision
	if want := r.mustHelm("template", "weir", r.chart, "-f", r.values); strings.TrimSpace(got) != strings.TrimSpace(want) {
		t.Errorf("--reuse-values gives\n%s\nand the defaults of values.yaml give\n%s", got, want)
	}
	var services struct{ Items []service }
	if r.must("GET", "services", nil, &services); len(services.Items) != 3 || len(r.workloads("deployments")) != 0 {
		t.Errorf("by default there must be no SQL server, metastore or webhooks, but the Services are %+v", services.Items)
	}

	t.Log("negative control: an update with the keys of another cluster stops at the first pods")
	r.createKeys("other-keys")
	untouched := []*pod{r.pod("weir-jobmanager-0"), r.pod("weir-jobmanager-1"), r.pod("weir-taskmanager-0")}
	replaced := r.pod("weir-jobmanager-2")
	r.mustHelm("upgrade", "weir", r.chart, "-f", r.values, "--set", "keys=other-keys")
	waitFor(t, "the first job manager is replaced", replaced.gone.Load)
	broken := r.pod("weir-jobmanager-2")
	waitFor(t, "it has been live and not ready for twice minReadySeconds", func() bool { return broken.unready.Load() >= 7 && broken.answers("no leader") })
	for _, p := range untouched {
		if p.deleted.Err() != nil {
			t.Errorf("the update went on to %s", p.Metadata.Name)
		}
	}
	r.mustHelm("rollback", "weir")
	r.awaitRollout()
	r.restarts()
	rig.WriteFile(t, filepath.Join(r.inputFolder, "2.jsonl"), "{\"id\": 2}\n")
	waitFor(t, "the table has both rows once", func() bool {
		return strings.HasSuffix(r.weir("sql", "-o", "csv", "select sum(id) from bronze.orders"), "\n3")
	})

	t.Log("a setting that all job managers must share is changed pod by pod")
	r.mustHelm("upgrade", "weir", r.chart, "-f", r.values, "--set", "config.lease=12s")
	r.awaitRollout()
	r.restarts()

	t.Log("negative control: the API server refuses a change of an immutable field")
	r.refused("jobManagers.storageClass=slow", "Forbidden")
}
