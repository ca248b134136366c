package main

import (
	"cmp"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	members "github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/cmd/weir/daemon"
	"github.com/weirstream/weir/cmd/weir/process"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/test/rig/cluster"
	"github.com/weirstream/weir/web"
)

// A cliRig is a cluster with a REST API, against which a test runs commands in its own process. The commands get the
// address as a flag, so the test may be parallel unless it calls export.
type cliRig struct {
	*testing.T
	*node.Cluster        // nil if the cluster is another process
	dir           string // for the files of the test

	// These may be set before start.
	options node.Options
	keys    *members.Keys // nil if the API requires no token
	audit   *web.Audit    // nil for a log in the cluster's folder

	// start sets these.
	api    http.Handler
	server *httptest.Server
	url    string
	keeper *token.Keeper // nil without keys
	flags  []string      // that lead a command to the cluster
	stop   func()

	broker      *cluster.Broker // only newKafkaRig starts one
	produced    int             // the number of generated records in the topic "in"
	interceptor atomic.Pointer[interceptor]
}

// An interceptor sees each request before the API does, and reports whether it has answered.
type interceptor func(http.ResponseWriter, *http.Request) bool

const clusterSecret = "the secret of this cluster"

var frequentCheckpoints = node.Options{CheckpointInterval: 20 * time.Millisecond}

// newRig returns a rig that is not started. The cluster's folder is "data" by default.
func newRig(t *testing.T, o node.Options) *cliRig {
	r := &cliRig{T: t, dir: t.TempDir(), options: o, stop: func() {}}
	r.options.Dir = cmp.Or(o.Dir, r.path("data"))
	return r
}

// newKafkaRig is newRig with a broker that has the topics "in" and "letters".
func newKafkaRig(t *testing.T) *cliRig {
	r := newRig(t, frequentCheckpoints)
	r.broker = cluster.StartBroker(t, 1, "in", "letters")
	r.options.Settings = r.broker.Settings()
	return r
}

// startRig starts a cluster that requires no token.
func startRig(t *testing.T, o node.Options) *cliRig {
	t.Helper()
	r := newRig(t, o)
	r.start()
	return r
}

// startGuarded starts a cluster that requires tokens and takes checkpoints only on demand. Commands have the role
// admin, and the file "secret" has the cluster secret.
func startGuarded(t *testing.T, o node.Options) *cliRig {
	t.Helper()
	o.CheckpointInterval = time.Hour
	r := newRig(t, o)
	r.keys = must(members.LoadKeys(members.KeyFiles{Secret: r.write("secret", clusterSecret)}))
	r.start()
	return r
}

// linkShop gives the cluster a Go job with the name "shop".
func (r *cliRig) linkShop(build node.Build) { r.options.Jobs = map[string]node.Build{"shop": build} }

// start starts the cluster, or restarts it on the same folder.
func (r *cliRig) start() {
	r.Helper()
	r.stop()
	c := cluster.Start(r.T, r.options)
	o := web.Options{
		Keys: r.keys, Audit: r.audit, Uploads: filepath.Join(r.options.Dir, "packs"), Version: process.Version(),
		InterceptStep: r.intercepts,
	}
	if o.Audit == nil {
		path := filepath.Join(r.options.Dir, "audit.log")
		file := must(daemon.OpenRotated(path, 1))
		r.Cleanup(func() { r.must(file.Close()) })
		o.Audit = must(web.NewAudit(path, file, slog.New(slog.DiscardHandler)))
	}
	api := web.New(c.Cluster, o)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if !r.intercepts(w, req) {
			api.ServeHTTP(w, req)
		}
	}))
	r.Cleanup(server.Close)
	r.Cluster, r.api, r.server = c.Cluster, api, server
	r.stop = func() {
		server.Close()
		c.Stop()
	}
	r.url, r.flags = server.URL, []string{"--job-manager=" + server.URL}
	if r.keys != nil {
		r.keeper = c.Tokens(r.keys.Secret())
		r.flags = append(r.flags, "--token="+r.keys.Secret())
	}
}

// startLogging starts the cluster in the test's folder, with a folder of secrets and with the logs of weir dev.
func (r *cliRig) startLogging(secrets string) {
	r.Helper()
	runsServers(r.T)
	store := secret.New(secrets)
	log, logs, leave, err := daemon.OpenFolder("dir", r.dir, "", nil, store)
	r.must(err)
	r.Cleanup(func() { r.must(leave()) })
	r.options.Dir, r.options.Secrets = r.dir, store
	r.options.Log, r.options.JobLogs, r.audit = log, logs.Jobs, logs.Audit
	r.start()
}

// startProcess starts the cluster as weir dev, with no other program on its PATH. stop kills it.
func (r *cliRig) startProcess(args ...string) {
	r.Helper()
	dev := []string{"dev", "--dir", r.options.Dir, "--kafka", r.broker.Addr, "--listen", rig.FreeAddress(r.T)}
	p := rig.Folder{TB: r.T, Dir: r.dir, Env: []string{"PATH="}}.Start(append(dev, args...)...)
	r.url, r.stop = "http://"+p.REST(), p.Kill
	r.flags = []string{"--job-manager=" + r.url}
}

// export leads all commands of the test to the cluster through environment variables, in place of flags.
func (r *cliRig) export() *cliRig {
	r.flags = nil
	r.Setenv("WEIR_JOB_MANAGER", r.url)
	if r.keys != nil {
		r.Setenv("WEIR_TOKEN", r.keys.Secret())
	}
	return r
}

func (r *cliRig) intercept(f interceptor) { r.interceptor.Store(&f) }

func (r *cliRig) intercepts(w http.ResponseWriter, req *http.Request) bool {
	answer := r.interceptor.Load()
	return answer != nil && (*answer)(w, req)
}

// as returns the flag with a new token of a role.
func (r *cliRig) as(role token.Role) string {
	return "--token=" + must(r.keeper.Create(string(role), role, 0))
}

func (r *cliRig) must(err error) {
	r.Helper()
	rig.Check(r.T, err)
}

func (r *cliRig) path(name string) string { return filepath.Join(r.dir, name) }

// write writes a file that only the user can read, and returns its path.
func (r *cliRig) write(name, text string) string {
	r.Helper()
	r.must(os.WriteFile(r.path(name), []byte(text), 0o600))
	return r.path(name)
}

// produce writes values to the topic "in", each in a batch of its own.
func (r *cliRig) produce(values ...string) {
	for _, value := range values {
		r.broker.Send("in", value)
	}
}

// weir runs a command against the cluster. Its own flags override those of the rig.
func (r *cliRig) weir(args ...string) (out, said string, err error) {
	return weir(r.T, slices.Concat(r.flags, args)...)
}

// try is weir without the standard error.
func (r *cliRig) try(args ...string) (string, error) {
	out, _, err := r.weir(args...)
	return out, err
}

// output runs a command that must succeed, and returns its standard output.
func (r *cliRig) output(args ...string) string {
	r.Helper()
	out, said, err := r.weir(args...)
	if err != nil {
		r.Fatalf("weir %q: %v\n%s%s", args, err, out, said)
	}
	return out
}

// ok is output without the surrounding white space.
func (r *cliRig) ok(args ...string) string {
	r.Helper()
	return strings.TrimSpace(r.output(args...))
}

// says runs a command that must succeed and print want.
func (r *cliRig) says(want string, args ...string) {
	r.Helper()
	if out := r.output(args...); !strings.Contains(out, want) {
		r.Fatalf("weir %q: got %q, want %q", args, out, want)
	}
}

// refuses runs a command that must fail with an error that contains want.
func (r *cliRig) refuses(want string, args ...string) {
	r.Helper()
	if out, err := r.try(args...); err == nil || !strings.Contains(err.Error(), want) {
		r.Errorf("weir %q: got %q, %v; want a refusal with %q", args, out, err, want)
	}
}

// finish runs the cluster's first job to its end.
func (r *cliRig) finish(file string) {
	r.Helper()
	r.ok("run", file, "-p", "1", "--max-restarts", "2")
	r.must(r.Wait(r.Context(), 10*time.Millisecond, nil))
	if j := r.Jobs.Jobs()[0]; j.Phase != fsm.Finished {
		r.Fatalf("the flow is %s: %s", j.Phase, j.Reason)
	}
}

// eventually is testenv.Eventually with the list of jobs in its failure.
func (r *cliRig) eventually(what string, holds func() bool) {
	r.Helper()
	testenv.Within(r.T, testenv.Patience, what, func() error {
		if holds() {
			return nil
		}
		return jobList{r}
	})
}

// A jobList is an error that runs weir list when it is printed.
type jobList struct{ r *cliRig }

func (l jobList) Error() string {
	out, err := l.r.try("list")
	return fmt.Sprintf("the jobs are (error: %v):\n%s", err, out)
}
