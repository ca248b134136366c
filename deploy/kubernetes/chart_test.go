package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// A shop is a release with every component, and a flow that takes orders by webhook.
type shop struct {
	*release
	token  string // of a user
	orders int    // acknowledged so far; their ids count from 0
}

// A job manager starts with these values only if it can read the client secret. Nobody logs in, so it sends no request.
const signOnValues = `oidcSecret: oidc
config: {oidc-issuer: "https://localhost", oidc-client-id: weir, oidc-console-url: "https://weir", oidc-role: [admin=a]}
`

// The API server validates what these values add. Nothing here enforces it.
const podValues = `affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [
  {matchExpressions: [{key: pool, operator: Exists}]}]}}}
imagePullSecrets: [{name: registry}]
podAnnotations: {team: data}
podSecurityContext: {runAsUser: 1000680000, fsGroup: null}
extraVolumes: [{name: scratch, emptyDir: {}}]
extraVolumeMounts: [{name: scratch, mountPath: /scratch}]
ingress: {enabled: true, hosts: [{host: weir.example.com}], tls: [{hosts: [weir.example.com]}]}
networkPolicy: {enabled: true}
`

// A new installation with every component starts, does each kind of work, and survives the loss of pods.
func TestChart(t *testing.T) {
	testenv.Part(t, "releases")
	s := &shop{release: newRelease(t, signOnValues+podValues+
		"secrets: mine\nwebhooks: {enabled: true}\nsql: {enabled: true}\nmetastore: {enabled: true}\n")}
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"the first start", s.install},
		{"a flow takes webhooks", s.runFlow},
		{"SQL and Python tasks run", s.runTasks},
		{"the SQL server and the metastore ask for tokens", s.query},
		{"SIGTERM drains a task manager", s.signalTaskManager},
		{"a deleted task manager lets its task finish and refuses no webhook", s.deleteTaskManager},
		{"the pods stay live without a leader", s.loseMajority},
		{"negative control: without time to drain, the job restarts", s.skipDrain},
		{"bad values are refused", s.refuseValues},
	} {
		t.Log(step.name)
		if step.run(); t.Failed() {
			return
		}
	}
}

func (s *shop) install() {
	s.pending.Store("weir-jobmanager-0", true) // it creates the cluster, so all others have to wait for it
	s.mustHelm("install", "weir", s.chart, "-f", s.values)
	for _, name := range []string{"weir-jobmanager-1", "weir-jobmanager-2", "weir-taskmanager-0"} {
		p := s.pod(name)
		waitFor(s.t, name+" is live and starting", func() bool { return p.answers("starting") })
	}
	s.pending.Clear()
	s.awaitRollout()
	for _, path := range []string{"/healthz", "/readyz"} {
		if err := request(s.user, "GET", "https://"+s.network.resolve("weir")+":8081"+path, "", nil, nil); err != nil {
			s.t.Errorf("%s on the REST port, without a token: %v", path, err)
		}
	}
	first := s.pod("weir-jobmanager-0")
	stdout, stderr := rig.ReadFile(s.t, first.log("stdout")), rig.ReadFile(s.t, first.log("stderr"))
	if !strings.Contains(stderr, `msg="this job manager leads"`) || strings.Contains(stdout, "msg=") || !strings.Contains(stdout, "task managers join at") {
		s.t.Errorf("want the log on standard error and the addresses on standard output, got\n%s\nand\n%s", stderr, stdout)
	}
	if file := rig.ReadFile(s.t, first.translate("/data/weir/weir.log")); !strings.Contains(file, `msg="this job manager leads"`) {
		s.t.Errorf("the log file has %q", file)
	}
	s.token = strings.Fields(s.weir("token", "create", "--name", "anna", "--role", "operator"))[0]
}

func (s *shop) runFlow() {
	flow := s.pod("weir-taskmanager-0").translate(`flow: orders
source:
  webhook:
    path: /orders
    nodes: ingress
    durable: store
    certificate: /keys/node.pem
    key: /keys/node-key.pem
    token: "${secret:hook}"
    fields: {id: long}
    address: 0.0.0.0:8443
steps: [{select: {id: id}}]
sink: {delta: bronze.orders}
`)
	s.weir("run", rig.WriteFile(s.t, filepath.Join(s.dir, "orders.yaml"), flow), "-p", "2", "--checkpoint-interval", "2s")
	for _, p := range s.component("taskmanager") {
		waitFor(s.t, p.Metadata.Name+" refuses a wrong token", func() bool {
			return hasStatus(request(s.user, "POST", "https://"+p.address("webhooks")+"/orders", "wrong", object{"id": -1}, nil), http.StatusUnauthorized)
		})
	}
	for range 10 {
		s.order()
	}
	s.awaitOrders()
}

func hasStatus(err error, code int) bool {
	refusal, ok := errors.AsType[*statusError](err)
	return ok && refusal.code == code
}

func (s *shop) order() {
	if err := s.postOrder(s.orders, webhookToken); err != nil {
		s.t.Errorf("order %d: %v", s.orders, err)
		return
	}
	s.orders++
}

// awaitOrders checks that the table has each acknowledged order once.
func (s *shop) awaitOrders() {
	s.t.Helper()
	waitFor(s.t, fmt.Sprint("the table has ", s.orders, " orders"), func() bool {
		n, err := s.queryNumber(s.token, "select count(distinct id) from bronze.orders")
		return err == nil && n == s.orders
	})
	if n, err := s.queryNumber(s.token, "select count(*) from bronze.orders"); err != nil || n != s.orders {
		s.t.Errorf("the table has %d rows for %d orders: %v", n, s.orders, err)
	}
}

func (s *shop) runTasks() {
	s.weir("dag", "submit", rig.WriteFile(s.t, filepath.Join(s.dir, "totals.yaml"),
		"dag: totals\ntasks:\n  sum: {sql: create table gold.totals as select sum(id)::bigint as total from bronze.orders}\n"))
	s.weir("dag", "run", "totals", "--wait")
	s.weir("dag", "submit", rig.WriteFile(s.t, filepath.Join(s.dir, "greet.py"), `import os
from airflow.sdk import DAG, task

with DAG("greet", schedule=None):

    @task
    def hello() -> None:
        print(6 * 7, "in", os.environ["POD"])

    hello()
`))
	s.weir("dag", "run", "greet", "--wait")
	if log := s.weir("dag", "logs", "greet", "last", "hello"); !strings.Contains(log, "42 in weir-taskmanager-") {
		s.t.Errorf("the Python task printed %q", log)
	}
}

func (s *shop) query() {
	if total, err := s.queryNumber(s.token, "select total from gold.totals"); err != nil || total != 45 {
		s.t.Errorf("the SQL task's total is %d, want 45: %v", total, err)
	}
	if _, err := s.queryNumber("weir_wrong", "select 1"); !errors.As(err, new(*pgconn.PgError)) {
		s.t.Errorf("the SQL server with a wrong token: %v", err)
	}
	if names, err := s.databases(s.token); err != nil || !slices.Contains(names, "gold") {
		s.t.Errorf("the metastore has the databases %v: %v", names, err)
	}
	if _, err := s.databases("staff"); !errors.Is(err, errMetastoreRefused) {
		s.t.Errorf("the metastore without a token: %v", err)
	}
	for _, p := range append(s.component("sql"), s.component("metastore")...) {
		if log := rig.ReadFile(s.t, p.log("stderr")); strings.Contains(log, "reason=EOF") {
			s.t.Errorf("the probes fill the log of %s:\n%s", p.Metadata.Name, log)
		}
	}
	if _, err := os.Stat(s.component("sql")[0].translate("/keys/secret")); !errors.Is(err, os.ErrNotExist) {
		s.t.Errorf("the SQL server has the cluster secret: %v", err)
	}
}

// sigterm signals a task manager as the kubelet does after a preStop hook that failed, and waits for its next process.
func (s *shop) sigterm(p *pod, meanwhile func()) {
	if err := p.process.Load().Signal(syscall.SIGTERM); err != nil {
		s.t.Fatal(err)
	}
	meanwhile()
	waitFor(s.t, "the task manager has exited", func() bool { return p.exits.Load() > 0 })
	waitFor(s.t, "it is ready again", func() bool { return p.check(p.container().ReadinessProbe) == nil && p.ready.Load() })
}

func (s *shop) signalTaskManager() {
	s.restarts()
	p, other := s.pod("weir-taskmanager-0"), s.pod("weir-taskmanager-1")
	if grace := p.Spec.TerminationGracePeriodSeconds; grace != 210 || !slices.Contains(p.container().Args, "--leave-within=90s") {
		s.t.Errorf("the grace period is %d s, with the arguments %v", grace, p.container().Args)
	}
	// The drain cannot finish while the other task manager is paused, so the probes can be seen in that state.
	pause := func(signal syscall.Signal) {
		if err := other.process.Load().Signal(signal); err != nil {
			s.t.Fatal(err)
		}
	}
	pause(syscall.SIGSTOP)
	s.sigterm(p, func() {
		defer pause(syscall.SIGCONT)
		waitFor(s.t, "it is live and stopping", func() bool { return p.answers("stopping") })
	})
	if n, log := s.restarts(), rig.ReadFile(s.t, p.log("stderr")); n != 0 || strings.Contains(log, "not all jobs were handed over") {
		s.t.Errorf("the job restarted %d times:\n%s", n, log)
	}
}

func (s *shop) deleteTaskManager() {
	s.awaitRollout()
	signals := filepath.Join(s.dir, "signals")
	s.weir("dag", "submit", rig.WriteFile(s.t, filepath.Join(signals, "slow.yaml"), fmt.Sprintf(
		"dag: slow\ntasks:\n  work: {shell: 'cd %s; echo $POD >name; mv name started; until [ -e go ]; do sleep 0.2; done; touch finished'}\n", signals)))
	s.weir("dag", "run", "slow")
	exists := func(name string) bool { _, err := os.Stat(filepath.Join(signals, name)); return err == nil }
	waitFor(s.t, "the task runs", func() bool { return exists("started") })
	p := s.pod(strings.TrimSpace(rig.ReadFile(s.t, filepath.Join(signals, "started"))))

	sending, stop := context.WithCancel(s.t.Context())
	var sender sync.WaitGroup
	defer sender.Wait()
	defer stop()
	sender.Go(func() {
		for clock.Sleep(sending, clock.Wall(), pollEvery) == nil {
			s.order()
		}
	})
	s.must("DELETE", "pods/"+p.Metadata.Name, nil, nil)
	waitFor(s.t, "the job has left the task manager, where the task still runs", func() bool {
		var nodes struct {
			TaskManagers []struct{ Subtasks, Tasks int }
		}
		s.get("/taskmanagers", &nodes)
		return slices.Contains(nodes.TaskManagers, struct{ Subtasks, Tasks int }{0, 1})
	})
	rig.WriteFile(s.t, filepath.Join(signals, "go"), "")
	waitFor(s.t, "the pod is gone", p.gone.Load)
	s.awaitRollout()
	stop()
	sender.Wait()
	if n := s.restarts(); n != 0 || !exists("finished") {
		s.t.Errorf("the job restarted %d times; the task finished: %v\n%s", n, exists("finished"), tail(p.log("hook")))
	}
	s.awaitOrders()
}

func (s *shop) loseMajority() {
	evict := func(name string) error {
		return s.call("POST", "pods/"+name+"/eviction", object{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": object{"name": name}}, nil)
	}
	s.pending.Store("weir-jobmanager-0", true)
	s.pending.Store("weir-jobmanager-1", true)
	if err := evict("weir-jobmanager-0"); err != nil {
		s.t.Fatal(err)
	}
	if err := evict("weir-jobmanager-1"); !hasStatus(err, http.StatusTooManyRequests) {
		s.t.Errorf("the disruption budget must refuse the second eviction: %v", err)
	}
	s.must("DELETE", "pods/weir-jobmanager-1", nil, nil)
	last := s.pod("weir-jobmanager-2")
	waitFor(s.t, "the last job manager is live and not ready", func() bool { return last.answers("no leader") && !last.ready.Load() })
	for _, p := range s.component("taskmanager") {
		if err := p.check(p.container().ReadinessProbe); err != nil {
			s.t.Errorf("%s must stay ready for webhooks: %v", p.Metadata.Name, err)
		}
		s.order()
	}
	s.pending.Clear()
	s.awaitRollout()
	s.awaitOrders()
}

func (s *shop) skipDrain() {
	s.mustHelm("upgrade", "weir", s.chart, "-f", s.values, "--set", "taskManagers.leaveWithin=0s,taskManagers.drainWithin=1m5s")
	s.awaitRollout()
	before, p := s.restarts(), s.pod("weir-taskmanager-0")
	if grace := p.Spec.TerminationGracePeriodSeconds; grace != 95 {
		s.t.Errorf("the grace period is %d s, want 65 + 0 + 30", grace)
	}
	s.sigterm(p, func() {})
	waitFor(s.t, "the job has restarted", func() bool { return s.restarts() > before })
}

func (s *shop) refuseValues() {
	s.refused("taskManager.count=3", "'taskManager' not allowed")
	s.refused("sql.service.tpye=NodePort", "'tpye' not allowed")
	s.refused("taskManagers.leaveWithin=90", "leaveWithin")
	s.refused("jobManagers.count=2", "1, 3 or 5")
	// These two show that the API server validates strictly, and enforces Pod Security.
	s.refused("tolerations[0].kee=gpu", "kee")
	root := object{"metadata": object{"name": "root"}, "spec": object{"containers": []object{{"name": "weir", "image": "weir"}}}}
	if err := s.call("POST", "pods?dryRun=All", root, nil); !hasStatus(err, http.StatusForbidden) {
		s.t.Errorf("a pod without a security context: %v", err)
	}
}
