package kubernetes

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// A release is the Helm release "weir" in a cluster of its own, with a bucket and the Secrets that a user creates.
type release struct {
	*node
	chart, values, lake string
	input, inputFolder  string       // a URL in the bucket, and the server's folder for it
	keys                string       // the folder of weir ca
	user                *http.Client // makes a connection for each request, so that a Service chooses a pod each time
}

const webhookToken = "let-me-in"

func newRelease(t *testing.T, values string) *release {
	endpoint, buckets := testenv.Server(t, "s3", "WEIR_S3_ENDPOINT"), testenv.Server(t, "s3", "WEIR_S3_DATA")
	bucket, err := os.MkdirTemp(buckets, "kubernetes-")
	if err != nil {
		t.Fatal(err)
	}
	url := func(folder string) string {
		return fmt.Sprintf("s3://%s/%s?endpoint=%s&path_style=true", filepath.Base(bucket), folder, endpoint)
	}
	r := &release{node: startNode(startControlPlane(t)), chart: filepath.Join(testenv.Root(t), "deploy/helm/weir"), lake: url("lake")}
	r.input, r.inputFolder = url("input"), filepath.Join(bucket, "input")
	r.values = rig.WriteFile(t, filepath.Join(r.dir, "values.yaml"),
		fmt.Sprintf("checkpoints: %q\nlake: %q\nenvFrom: [{secretRef: {name: bucket}}]\n%s", url("checkpoints"), r.lake, values))
	r.keys = r.createKeys("weir-keys")
	r.user = tlsClient(t, filepath.Join(r.keys, "ca.pem"))
	r.user.Transport.(*http.Transport).DisableKeepAlives = true
	credentials := object{"AWS_EC2_METADATA_DISABLED": "true"}
	for _, name := range []string{"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_REGION"} {
		credentials[name] = testenv.Server(t, "s3", name)
	}
	r.createSecret("bucket", credentials)
	r.createSecret("oidc", object{"client-secret": "of the client"})
	r.createSecret("mine", object{"hook": webhookToken})
	return r
}

func (r *release) createSecret(name string, data object) {
	r.must("POST", "secrets", object{"metadata": object{"name": name}, "stringData": data}, nil)
}

// createKeys makes a Secret as the notes of the chart say.
func (r *release) createKeys(name string) (dir string) {
	dir, data := filepath.Join(r.dir, name), object{}
	rig.Run(r.t, exec.Command(testenv.Weir(r.t), "ca", "--dir", dir, "node"))
	for _, file := range []string{"ca.pem", "secret", "node.pem", "node-key.pem"} {
		data[file] = rig.ReadFile(r.t, filepath.Join(dir, file))
	}
	r.createSecret(name, data)
	return dir
}

// refused checks that helm upgrade fails with these values, and names a cause.
func (r *release) refused(set, cause string) {
	r.t.Helper()
	if out, err := r.helm("upgrade", "weir", r.chart, "-f", r.values, "--set", set); err == nil || !strings.Contains(out, cause) {
		r.t.Errorf("--set %s: %v, want a refusal that names %q:\n%s", set, err, cause, out)
	}
}

type workload struct {
	Metadata struct {
		Name       string
		Generation int
	}
	Spec   struct{ Replicas int }
	Status struct{ ObservedGeneration, UpdatedReplicas, AvailableReplicas int }
}

func (r *release) workloads(kind string) []workload {
	var list struct{ Items []workload }
	r.must("GET", "/apis/apps/v1/namespaces/"+namespace+"/"+kind, nil, &list)
	return list.Items
}

// awaitRollout waits for what kubectl rollout status waits for, in all workloads.
func (r *release) awaitRollout() {
	r.t.Helper()
	waitFor(r.t, "all pods are up to date and available", func() bool {
		return !slices.ContainsFunc(append(r.workloads("statefulsets"), r.workloads("deployments")...), func(w workload) bool {
			return w.Status.ObservedGeneration < w.Metadata.Generation || min(w.Status.UpdatedReplicas, w.Status.AvailableReplicas) < w.Spec.Replicas
		})
	})
}

func (r *release) component(name string) []*pod {
	return r.matching(map[string]string{"app.kubernetes.io/component": name})
}

// pod returns the current pod of a StatefulSet by its name, once its process runs.
func (r *release) pod(name string) (p *pod) {
	r.t.Helper()
	waitFor(r.t, name+" runs", func() bool {
		for _, p = range r.matching(map[string]string{"statefulset.kubernetes.io/pod-name": name}) {
			return p.process.Load() != nil
		}
		return false
	})
	return p
}

// weir runs a client command as the administrator, against the Service of the job managers.
func (r *release) weir(args ...string) string {
	r.t.Helper()
	cmd := exec.Command(testenv.Weir(r.t), args...)
	cmd.Env = append(os.Environ(), "WEIR_JOB_MANAGER="+r.network.resolve("weir")+":8081", "WEIR_LAKE="+r.lake,
		"WEIR_TLS_CA="+filepath.Join(r.keys, "ca.pem"), "WEIR_SECRET_FILE="+filepath.Join(r.keys, "secret"))
	return strings.TrimSpace(rig.Run(r.t, cmd))
}

// get asks the REST API, and waits out an election.
func (r *release) get(path string, answer any) {
	r.t.Helper()
	secret := strings.TrimSpace(rig.ReadFile(r.t, filepath.Join(r.keys, "secret")))
	waitFor(r.t, path+" answers", func() bool {
		return request(r.user, "GET", "https://"+r.network.resolve("weir")+":8081"+path, secret, nil, answer) == nil
	})
}

// restarts waits until the job "orders" runs on both task managers, and returns how often it has restarted.
func (r *release) restarts() int {
	r.t.Helper()
	var job struct {
		Phase    string
		Restarts int
	}
	waitFor(r.t, "the job runs on both task managers", func() bool {
		var nodes struct{ TaskManagers []struct{ Subtasks int } }
		r.get("/taskmanagers", &nodes)
		r.get("/jobs/orders", &job)
		all := nodes.TaskManagers
		return job.Phase == "running" && len(all) == 2 && all[0].Subtasks > 0 && all[1].Subtasks > 0
	})
	return job.Restarts
}
