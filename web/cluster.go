package web

import (
	"cmp"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	kafka "github.com/weirstream/weir/connectors/kafka/driver"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/secret"
)

func (s *server) clusterOperations() []operation {
	return []operation{
		{name: "TaskManagers", route: "GET /taskmanagers", role: token.Viewer, handler: plain(s.listTaskManagers),
			viewer:  fields{"refused": refusedNode.filter}.showing("taskmanagers", "older_engines").view,
			summary: "List the task managers, and the processes that could not join lately"},
		{name: "TaskManager", route: "GET /taskmanagers/{id}", role: token.Viewer, viewer: everything, handler: plain(s.taskManager),
			summary: "Get one task manager"},
		{name: "DrainTaskManager", route: "POST /taskmanagers/{id}/drain", role: token.Operator, handler: withQuery(s.drain),
			summary: "Let all jobs move off a task manager, each at a checkpoint"},
		{name: "UndrainTaskManager", route: "DELETE /taskmanagers/{id}/drain", role: token.Operator, handler: plain(s.undrain),
			summary: "Return a drained task manager to service"},
		{name: "Balance", route: "GET /balance", role: token.Viewer, viewer: everything, handler: plain(s.balance),
			summary: "Get the load of the task managers, and the moves of jobs that are planned"},
		{name: "JobManagers", route: "GET /jobmanagers", role: token.Viewer, viewer: everything, handler: plain(s.listJobManagers),
			summary: "List the job managers, and say which one leads"},
		{name: "RemoveJobManager", route: "DELETE /jobmanagers/{id}", role: token.Admin, handler: plain(s.removeJobManager),
			summary: "Remove a job manager from the cluster, which ends its process"},
		// It is for admins, because a fingerprint lets its reader test guesses of a secret.
		{name: "Keys", route: "GET /keys", role: token.Admin, handler: plain(s.listKeys),
			summary: "List the fingerprints of the secrets and certificates that each node uses"},
		{name: "Connections", route: "GET /connections", role: token.Viewer, handler: plain(s.connections),
			viewer:  fields{"connections": fields{"root": location, "bootstrap.servers": location}.showing("kind", "name", "options").filter}.view,
			summary: "List the named Kafka connections and the lake"},
		{name: "Sinks", route: "GET /sinks", role: token.Viewer, handler: plain(s.sinks),
			viewer:  fields{"sinks": fields{"location": location}.showing("job", "app").filter}.view,
			summary: "List the Delta tables that unfinished jobs write"},
		{name: "Recover", route: "POST /recovery", role: token.Admin, handler: withBody(s.recoverCluster),
			summary: "Take over the pipelines, DAGs and tokens of another cluster from the checkpoint store"},
	}
}

func (s *server) taskManagers() []api.TaskManager {
	all := []api.TaskManager{}
	run, tasks, quiet := s.jobs.Subtasks(), s.cluster.Scheduler.Processes(), s.jobs.Quiet()
	for _, n := range s.jobs.Nodes() {
		t := api.TaskManager{ID: cmp.Or(n.Name, "job manager's own"), Slots: n.Slots, Subtasks: run[n.Name], Tasks: tasks[n.Name],
			Drained: n.Drained && !n.OnlySick, Sick: n.Sick, Version: n.Version, Silent: slices.Contains(quiet, n.Name),
			Address: n.Address}
		if n.Address != "" || n.Load > 0 { // else nothing was heard of it
			t.Load = &n.Load
		}
		all = append(all, t)
	}
	return all
}

func (s *server) listTaskManagers(r *http.Request) (api.TaskManagers, error) {
	older := s.cluster.OlderEngines(r.Context())
	return api.TaskManagers{TaskManagers: s.taskManagers(), Refused: s.jobs.Refusals(), OlderEngines: older}, nil
}

func (s *server) taskManager(r *http.Request) (api.TaskManager, error) {
	name := r.PathValue("id")
	for _, n := range s.taskManagers() {
		if n.ID == name || strings.HasPrefix(n.ID, name+".") {
			return n, nil
		}
	}
	return api.TaskManager{}, api.Errorf(api.NotFound, "there is no task manager %q: weir nodes lists them", name)
}

func (s *server) drain(r *http.Request, p api.DrainParams) (empty, error) {
	if p.Anyway {
		return empty{}, s.jobs.LeaveNode(r.PathValue("id"))
	}
	return empty{}, s.jobs.DrainNode(r.PathValue("id"), false)
}

func (s *server) undrain(r *http.Request) (empty, error) {
	return empty{}, s.jobs.DrainNode(r.PathValue("id"), true)
}

func (s *server) balance(*http.Request) (api.Balance, error) { return s.jobs.Balance(), nil }

// onlyNode is the name of the job manager in a cluster of one process.
const onlyNode = "node-1"

func (s *server) listJobManagers(*http.Request) (all api.JobManagers, err error) {
	if s.JobManager == nil {
		only := api.JobManager{Node: onlyNode, Leads: true, Version: s.Version, Sick: s.cluster.Disks()[0].Sick}
		return api.JobManagers{JobManagers: []api.JobManager{only}}, nil
	}
	voters, err := s.JobManager.JobManagers()
	for _, v := range voters {
		all.JobManagers = append(all.JobManagers, api.JobManager(v))
	}
	return all, err
}

func (s *server) removeJobManager(r *http.Request) (empty, error) {
	if s.JobManager == nil {
		return empty{}, api.Errorf(api.Refused, "this cluster is one process: there is no job manager to remove")
	}
	return empty{}, s.JobManager.RemoveJobManager(r.PathValue("id"))
}

func (s *server) listKeys(r *http.Request) (api.Keys, error) {
	all := api.Keys{Nodes: []api.NodeKeys{}}
	for _, n := range nodeKeys(r.Context(), s.JobManager, s.Keys, true) {
		all.Nodes = append(all.Nodes, api.NodeKeys{Node: n.Node, Role: n.Role, Secrets: n.Secrets, Authorities: n.Authorities,
			Certificate: api.Certificate(n.Certificate), Issuer: api.Certificate(n.Issuer), Problem: n.Problem, Error: n.Error})
	}
	return all, nil
}

func (s *server) connections(r *http.Request) (api.Connections, error) {
	settings, list := s.cluster.ProjectService.KafkaSettings(r.Context()), []api.Connection{}
	for _, k := range slices.Sorted(maps.Keys(settings)) {
		name := strings.TrimPrefix(k, "connections.kafka.")
		name = strings.TrimSuffix(strings.TrimSuffix(name, ".bootstrap.servers"), ".client.properties")
		servers, _ := kafka.Brokers(name, settings, s.cluster.Secrets()) // whoever uses a faulty file gets that error
		if c := (api.Connection{Kind: "kafka", Name: name, Servers: servers}); servers != "" && !slices.Contains(list, c) {
			list = append(list, c)
		}
	}
	lake := s.cluster.Settings()["lake.root"]
	if root, _, _ := strings.Cut(lake, "?"); root != "" { // options may hold secrets
		if at, err := filepath.Abs(root); err == nil && !strings.Contains(root, "://") && !secret.Refers(root) {
			root = at
		}
		options, hiddenEndpoint := objstore.PublicOptions(lake)
		revealed, _ := s.cluster.Lake() // if a secret is missing, the setting alone tells
		list = append(list, api.Connection{
			Kind: "lake", Name: "default", Root: root, Options: options.Encode(), HiddenEndpoint: hiddenEndpoint,
			HiddenKMSKey: (objstore.HasKMSKey(lake) || objstore.HasKMSKey(revealed)) && !options.Has(objstore.KMSKeyOption),
		})
	}
	return api.Connections{Connections: list}, nil
}

func (s *server) recoverCluster(r *http.Request, req api.RecoveryRequest) (api.Recovery, error) {
	note(r, "dry_run", strconv.FormatBool(req.DryRun))
	if req.Force != "" {
		note(r, "force", req.Force)
	}
	done, err := s.cluster.Recover(r.Context(), req)
	if done.Cluster != nil {
		note(r, "from", done.Cluster.ID)
	}
	return done, err
}
