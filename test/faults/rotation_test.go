package faults

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// A keyedCrew is a cluster with TLS and a secret, whose nodes each have their own copy of the files.
type keyedCrew struct {
	*crew
	t      *testing.T
	ca     string // folder of weir ca
	mounts string // has a link for each node, to the folder with its files
	api    string // of the first job manager
}

func (k *keyedCrew) must(out string, err error) string {
	k.t.Helper()
	if err != nil {
		k.t.Fatal(err)
	}
	return out
}

func (k *keyedCrew) weirCA(args ...string) {
	k.t.Helper()
	k.must(command("", filepath.Join(k.w.bin, "weir"), append([]string{"ca", "--dir", k.ca}, args...)...))
}

// client runs a command with the files of weir ca, unless args name others.
func (k *keyedCrew) client(args ...string) (string, error) {
	own := []string{"--job-manager", k.api, "--tls-ca", filepath.Join(k.ca, "ca.pem"), "--secret-file", filepath.Join(k.ca, "secret")}
	return command("", filepath.Join(k.w.bin, "weir"), slices.Concat(args[:1], own, args[1:])...)
}

// mount gives a node the current files as Kubernetes does, by swapping a link to their folder.
func (k *keyedCrew) mount(node string) (flags []string) {
	k.t.Helper()
	folder, link := k.t.TempDir(), filepath.Join(k.mounts, node)
	for flag, file := range map[string]string{"--tls-ca": "ca.pem", "--secret-file": "secret", "--tls-cert": node + ".pem", "--tls-key": node + "-key.pem"} {
		k.must(command("", "cp", filepath.Join(k.ca, file), folder))
		flags = append(flags, flag, filepath.Join(link, file))
	}
	k.must("", os.Symlink(folder, link+".next"))
	k.must("", os.Rename(link+".next", link))
	return flags
}

func (k *keyedCrew) taskManager(name string, flags ...string) *run {
	return k.w.launch(append([]string{"taskmanager", "--job-manager", k.managers[0].joins, "--name", name, "--slots", "2", "--dir", k.t.TempDir()}, flags...))
}

func (k *keyedCrew) awaitNodes() {
	k.t.Helper()
	k.until("all nodes have joined", func() bool {
		out, err := k.client("nodes")
		return err == nil && strings.Count(out, "job manager") == len(k.managers) && !strings.Contains(out, "standby") && strings.Count(out, "task manager") == len(k.workers)
	})
}

// distribute gives all nodes the files of a step. While one lacks them, weir nodes keys --wait must name it.
func (k *keyedCrew) distribute(step string) {
	k.t.Helper()
	for _, name := range k.names()[1:] {
		k.mount(name)
	}
	if _, err := k.client("nodes", "keys", "--wait", "0s"); err == nil || !strings.Contains(err.Error(), "a does not have") {
		k.t.Fatalf("%s has not reached one node: %v", step, err)
	}
	k.progress(step + " on all nodes but one")
	k.mount(k.names()[0])
	k.t.Logf("%s\n%s", step, k.must(k.client("nodes", "keys", "--wait", "1m")))
	k.progress(step)
}

// scrape returns the metrics of all job managers, read by a client that verifies certificates as Prometheus does.
func (k *keyedCrew) scrape() (all string) {
	k.t.Helper()
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(k.must(command(k.ca, "cat", "ca.pem"))))
	client := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}}
	for _, o := range k.managers {
		r, err := client.Get(fmt.Sprintf("https://:%s@%s/metrics", strings.TrimSpace(k.must(command(k.ca, "cat", "secret"))), secureAPI(o.run)))
		k.must("", err)
		text, err := io.ReadAll(r.Body)
		r.Body.Close()
		all += k.must(string(text), err)
	}
	return all
}

var secureAPILine = regexp.MustCompile(`REST https://(\S+)`)

func secureAPI(r *run) string {
	r.until("its address is known", func() bool { return secureAPILine.MatchString(r.Output()) })
	return secureAPILine.FindStringSubmatch(r.Output())[1]
}

// The secret and the authority are replaced under a running job, which does not restart. Afterwards the old ones are
// refused, and every kind of connection can be made anew.
func TestRotationUnderARunningJob(t *testing.T) {
	testenv.Part(t, "faults")
	testenv.Python(t)
	w := newWorld(t, 997)
	k := &keyedCrew{crew: &crew{w: w, lease: 16 * time.Second, workers: map[string]*run{}}, t: t, ca: t.TempDir(), mounts: t.TempDir()}
	k.weirCA("jm0", "jm1", "jm2", "a", "b", "c", "late", "stale")
	for i := range 3 {
		o := &office{name: fmt.Sprint("jm", i), dir: t.TempDir(), joins: rig.FreeAddress(t)}
		k.managers = append(k.managers, o)
		k.restartManager(o, append(k.mount(o.name), "--join", k.managers[0].joins, "--stay-put")...)
	}
	k.api = secureAPI(k.managers[0].run)
	for _, name := range workerNames {
		k.workers[name] = k.taskManager(name, k.mount(name)...)
	}
	k.awaitNodes()
	w.startFeed(200, 0)
	k.must(k.client("run", "-d", "-p", "4", "--checkpoint-interval", "500ms", filepath.Join(w.bin, pipeline+".wj")))
	k.progress("the start")
	k.mount("stale")
	old := filepath.Join(k.mounts, "stale")

	for _, what := range []string{"--rotate-secret", "--rotate-ca"} {
		for _, step := range []string{"add", "switch", "drop"} {
			k.weirCA(what, step)
			k.distribute(what + " " + step)
		}
	}
	before := k.must(k.client("nodes", "keys"))
	k.weirCA("--renew", "b")
	k.mount("b")
	if k.must(k.client("nodes", "keys")) == before {
		t.Errorf("b still has its certificate: %s", before)
	}

	var job struct{ Attempt, Restarts int }
	k.must("", json.Unmarshal([]byte(k.must(k.client("info", pipeline, "-o", "json"))), &job))
	if job.Attempt != 1 || job.Restarts != 0 {
		t.Errorf("the job is in attempt %d after %d restarts", job.Attempt, job.Restarts)
	}
	metrics := k.scrape()
	for _, name := range []string{"weir_node_certificate_expiry_seconds{", "weir_node_ca_expiry_seconds{", "weir_node_key_reload_failed{"} {
		if got := strings.Count(metrics, name); got != len(k.names()) {
			t.Errorf("%s is there for %d of %d nodes", name, got, len(k.names()))
		}
	}

	for flag, file := range map[string]string{"--secret-file": "secret", "--tls-ca": "ca.pem"} {
		if _, err := k.client("list", flag, filepath.Join(old, file)); err == nil {
			t.Errorf("a client with the old %s is served", file)
		}
	}
	stale := k.taskManager("stale", append(k.mount("late"), "--secret-file", filepath.Join(old, "secret"))...)
	if k.until("the task manager with the old secret has ended", stale.Exited); !strings.Contains(stale.Output(), "another cluster secret") {
		t.Errorf("it said %s", stale.Output())
	}

	// This one knows only a task manager, so it needs gossip. The drain then needs new connections for rows.
	rows := regexp.MustCompile(`(?m)^b\..* (127\.\S+)`).FindStringSubmatch(k.must(k.client("nodes")))[1]
	k.workers["late"] = w.launch(append([]string{"taskmanager", "--job-manager", rows, "--name", "late", "--slots", "2", "--dir", t.TempDir()}, k.mount("late")...))
	k.until("the new task manager has joined", func() bool { out, _ := k.client("nodes"); return strings.Contains(out, "\nlate.") })
	k.must(k.client("nodes", "drain", "a"))
	k.must(k.client("nodes", "drain", "b"))
	n := w.finishFeed(true)
	k.until("all numbers are in the topic", func() bool { return w.seen() >= n })
	k.must(k.client("stop", "--drain", pipeline))
	w.mustBeClean(n)
}
