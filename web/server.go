// Package web serves the REST API and the web console of a job manager.
//
// Each operation is declared once, next to its handler: its route, its role, what a viewer gets of its response, its
// limits and its errors. The router enforces that declaration, and the OpenAPI description is generated from it and
// from the types of package api. To add an operation, add it to one of the lists in server.operations and give
// api.Client a method of the same name.
//
// Concurrency: a handler may serve any number of requests at a time. Durability: only the audit log.
package web

import (
	"context"
	"net/http"
	"slices"
	"sync"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/node/history"
	"github.com/weirstream/weir/project"
	"github.com/weirstream/weir/web/sso"
)

// Options configures the API of a job manager.
type Options struct {
	JobManager  *node.JobManager // nil in a cluster of one process
	Keys        *cluster.Keys    // nil: there is no authentication
	SSO         *sso.Provider    // nil: there is no single sign-on
	Uploads     string           // folder for uploaded packs
	Audit       *Audit           // nil: there is no audit log
	Version     string           // of this program
	MetricsKeys bool             // metrics name hot keys, which are users' data
	Development bool             // the cluster is that of weir dev, which alone runs the environment dev of projects

	Workspace *project.Workspace // nil unless this is the weir dev of a project
	// Isolated is the command that calls isolate.Serve. Without it, there are no previews and no streaming queries.
	Isolated []string
	// Provide, unless it is nil, gives a job the topics and connections that it lacks before it starts. replaced names the
	// job that it upgrades, if any.
	Provide func(ctx context.Context, r *api.JobRequest, replaced string) error

	// InterceptStep lets a test inject faults into the requests of an apply. It reports whether it has responded.
	InterceptStep func(http.ResponseWriter, *http.Request) bool
}

// A server has what the handlers share.
type server struct {
	Options
	cluster   *node.Cluster
	jobs      *jobmanager.Manager
	tokens    *token.Keeper
	readiness func() health.State
	metrics   http.Handler
	tables    func() (*history.Tables, error)
	copies    recentCopies
	changes   *changeFeed
	letters   letterCounts
	lineage   lineageCache

	routes     http.Handler // this whole API
	rebuilding sync.Map     // has the names of the projects whose rebuilds this leader drives
	upgrades   sync.Map     // has the dataflow.JobID of each *http.Request that is changing a job's version

	reads, statements, queues, streams, signOns gate

	authoring authoring
	queries   gate

	interceptStep func(http.ResponseWriter, *http.Request) bool
}

// New returns the API of a cluster that this process leads.
func New(c *node.Cluster, o Options) http.Handler {
	s := &server{Options: o, cluster: c, jobs: c.Jobs, tokens: c.Tokens(o.Keys.Secret())}
	s.readiness = func() health.State { return health.Ready } // this API exists only while the cluster runs
	s.metrics = metricsHandler(func() *jobmanager.Manager { return c.Jobs }, o.MetricsKeys, keyCollector{o.JobManager, o.Keys},
		costCollector(func() *node.Cluster { return c }), lagCollector(func() *node.Cluster { return c }),
		diskCollector(c.Disks))
	s.tables = sync.OnceValues(func() (*history.Tables, error) {
		lake, err := c.Lake()
		return &history.Tables{Lake: lake, Clock: clock.Wall()}, err
	})
	s.changes = newChangeFeed(s.leaderAddress, s.survey)
	s.lineage.compute, s.lineage.news = s.computeLineage, s.lineageNews
	if o.Audit != nil {
		o.Audit.lake.Store(c.Audit)
	}
	s.routes = newRouter(s.tokens, o.Audit, s.maskCredentials(s.guardQuotes(s.operations())))
	s.interceptStep = o.InterceptStep
	c.Applies.Serve(s.tokens, s.clientOfApply)
	return s.routes
}

// Front returns what users reach at the address of Options.JobManager, which need not lead. It serves the probes and
// the metrics itself, and passes all other requests on to the leader.
func Front(o Options, readiness func() health.State) http.Handler {
	jm := o.JobManager
	s := &server{Options: o, readiness: readiness}
	s.metrics = metricsHandler(jm.Jobs, o.MetricsKeys, keyCollector{jm, o.Keys}, costCollector(jm.Leads),
		lagCollector(jm.Leads), diskCollector(jm.Disks))
	r := newRouter(jm.Tokens(o.Keys.Secret()), nil, s.processOperations())
	r.mux.Handle("/", jm)
	return r
}

// operations returns the whole API. It only names the handlers, so it also works on a zero server.
func (s *server) operations() []operation {
	return slices.Concat(consoleOperations(), s.sessionOperations(), s.processOperations(), s.jobOperations(), s.flinkOperations(), s.savepointOperations(),
		s.diagnosticOperations(), s.stateOperations(), s.clusterOperations(), s.historyOperations(), s.accessOperations(),
		dagAPI{s.cluster}.operations(), s.tableOperations(), s.topicOperations(), s.sqlOperations(), s.deadLetterOperations(),
		s.signOnOperations(), s.lineageOperations(), s.stepOperations(),
		s.authoringOperations(), s.workspaceOperations(),
		s.changeOperations(), s.projectOperations(),
		s.deploymentOperations(), s.applyOperations(), dagAPI{s.cluster}.folderOperations())
}

// processOperations are those that every job manager answers for itself.
func (s *server) processOperations() []operation {
	probe := func(route string) handler {
		return text(func(w http.ResponseWriter, r *http.Request) { health.Routes(s.readiness)[route](w, r) })
	}
	return []operation{
		{name: "Liveness", route: "GET /healthz", role: token.Anyone, handler: probe("GET /healthz"),
			summary: "Check that this process responds"},
		{name: "Readiness", route: "GET /readyz", role: token.Anyone, handler: probe("GET /readyz"),
			summary:  "Check that this job manager knows a leader and has applied the Raft log",
			textFail: "starting, no leader, catching up, sick or stopping"},
		{name: "Metrics", route: "GET /metrics", role: token.Viewer, viewer: everything,
			handler: text(func(w http.ResponseWriter, r *http.Request) { s.metrics.ServeHTTP(w, r) }),
			summary: "Get this job manager's metrics in Prometheus' text format"},
	}
}
