package web

import (
	"net/http"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// These routes have Flink's fields, with the following differences.
//
//   - GET /config. As in Flink: refresh-interval, timezone-name, timezone-offset, features. Different from Flink: There
//     is no flink-version.
//   - GET /overview. As in Flink: taskmanagers, slots-total, jobs-running, jobs-finished, jobs-cancelled, jobs-failed.
//     Different from Flink: jobs-running counts all jobs that have not ended. Jobs share slots, so slots-available
//     counts all slots that are not drained.
//   - GET /jobs, /jobs/overview, /jobs/{id}. As in Flink: id, jid, name, status, state, start-time, end-time, duration,
//     last-modification, maxParallelism. Different from Flink: vertices have only id, name and parallelism, plan has
//     Weir's format, and tasks and timestamps are missing.
//   - GET /jobs/{id}/status. As in Flink: status. Different from Flink: A job that is stopping is RUNNING.
//   - GET /jobs/{id}/exceptions. As in Flink: root-exception, timestamp, exceptionHistory, ?maxExceptions. Different
//     from Flink: exceptionName is the first line of the error. Consecutive identical failures are one entry.
//   - GET /jobs/{id}/plan. As in Flink: nodes with their inputs. Different from Flink: A node's id is the name of its
//     first operator.
//   - GET /jobs/{id}/config. As in Flink: job-parallelism, user-config. Different from Flink: job-parallelism is the
//     highest parallelism of any operator chain. user-config holds the job's parameters.
//   - GET /jobs/{id}/checkpoints. As in Flink: Only the path. Different from Flink: The fields are Weir's.
//   - GET /taskmanagers, /taskmanagers/{id}. As in Flink: id, slotsNumber. Different from Flink: Weir adds address and
//     load. It omits path, freeSlots, hardware and memory.
//
// These routes change a job or poll for the outcome, with the fields that are named:
//
//   - PATCH /jobs/{id}: Cancels the job.
//   - POST /jobs/{id}/savepoints, /stop, /checkpoints: request-id, drain.
//   - PATCH /jobs/{id}/rescaling: request-id, ?parallelism.
//   - GET /jobs/{id}/savepoints/{request}, /checkpoints/{request}, /rescaling/{request}: status.id, operation.location,
//     operation.checkpointId.
//
// These operations differ from Flink's as follows:
//
//   - They are synchronous. The response is not 202, but 200 or the failure.
//   - Polling returns COMPLETED, even under a new leader, or 404 if the savepoint is gone.
//   - location is in a form that --restore takes. Without a target directory, it is a key in the checkpoint store. A
//     stop with drain has no location.
//   - cancel-job stops the job, and its status becomes FINISHED.
//   - With target-directory or targetDirectory, the savepoint is also written to a new savepoint folder below it. After
//     the leader has changed, polling returns the location in the checkpoint store instead.
//   - A target directory is ignored with drain, if it is a relative path, or if the caller lacks the role for it. The
//     field warning in the response says so.
//   - formatType, checkpointType and triggerId are ignored. A repeated request is therefore executed again.

// flinkOperations are what scripts for Flink read. A field that has no meaning here is left out.
// docs/reference/rest.md has the differences.
func (s *server) flinkOperations() []operation {
	return []operation{
		{name: "Overview", route: "GET /overview", role: token.Viewer, viewer: everything, handler: plain(s.overview),
			summary: "Count jobs, task managers and slots"},
		{name: "Config", route: "GET /config", role: token.Viewer, viewer: everything, handler: plain(dashboardConfig),
			summary: "Get the configuration of Flink's dashboard"},
		{name: "JobsOverview", route: "GET /jobs/overview", role: token.Viewer, viewer: jobList.view, handler: plain(s.listJobs),
			summary: "List all jobs, at Flink's path"},
		{name: "JobStatus", route: "GET /jobs/{id}/status", role: token.Viewer, viewer: everything, handler: ofJob(s, jobStatus),
			summary: "Get the phase of a job in Flink's terms"},
		{name: "JobExceptions", route: "GET /jobs/{id}/exceptions", role: token.Viewer, handler: withQuery(s.exceptions),
			viewer: fields{
				"root-exception":   reason,
				"exceptionHistory": fields{"entries": fields{"exceptionName": reason, "stacktrace": reason}.filter}.filter,
			}.view,
			summary: "List the last failures of a job, newest first"},
		{name: "JobPlan", route: "GET /jobs/{id}/plan", role: token.Viewer, viewer: everything, handler: ofJob(s, jobPlan),
			summary: "Get the chains of a job and their inputs"},
		{name: "JobConfig", route: "GET /jobs/{id}/config", role: token.Viewer, handler: ofJob(s, jobConfig),
			viewer:  fields{"execution-config": fields{"user-config": setting}.filter}.showing("jid", "name").view,
			summary: "Get the parallelism and the parameters of a job"},
	}
}

func dashboardConfig(*http.Request) (api.Config, error) {
	return api.Config{RefreshInterval: 1000, TimezoneName: "UTC", Features: map[string]bool{"web-submit": false, "web-cancel": false, "web-rescale": false}}, nil
}

func (s *server) overview(*http.Request) (api.Overview, error) {
	o := api.Overview{Jobs: map[fsm.Phase]int{}}
	for _, j := range s.jobs.Statuses() {
		o.Jobs[j.Phase]++
		if !j.Phase.Terminal() {
			o.Running++
		}
	}
	o.Finished, o.Cancelled, o.Failed = o.Jobs[fsm.Finished], o.Jobs[fsm.Canceled], o.Jobs[fsm.Failed]
	for _, n := range s.jobs.Nodes() {
		o.TaskManagers++
		o.Slots += n.Slots
		if !n.Drained { // jobs share slots: the next one may have them all
			o.SlotsAvailable += n.Slots
		}
	}
	return o, nil
}

func jobOf(i api.JobInfo) api.Job {
	i.Plan.Graph.Operators = withoutPasswords(i)
	j := api.Job{JobInfo: i, JID: i.ID, Name: i.Pipeline, Status: statusOf(i.Phase), State: statusOf(i.Phase),
		Start: i.Submitted.UnixMilli(), End: -1, Modified: i.Changed.UnixMilli(), KeyGroups: i.Plan.KeyGroups}
	until := clock.Wall().Now().UnixMilli()
	if i.Phase.Terminal() {
		j.End, until = j.Modified, j.Modified
	}
	j.Duration = max(0, until-j.Start)
	for _, c := range i.Plan.Chains {
		j.Vertices = append(j.Vertices, api.Vertex{ID: c.ID, Name: chainName(c), Parallelism: c.Parallelism})
	}
	return j
}

func statusOf(p fsm.Phase) string {
	if p == fsm.Stopping { // the one that Flink has no word for
		p = fsm.Running
	}
	return strings.ToUpper(string(p))
}

func chainName(c dataflow.Chain) string {
	name := string(c.ID)
	for _, op := range c.Operators[1:] {
		name += " -> " + string(op)
	}
	return name
}

func jobStatus(i api.JobInfo) api.JobStatus { return api.JobStatus{Status: statusOf(i.Phase)} }

func (s *server) exceptions(r *http.Request, p api.ExceptionParams) (api.Exceptions, error) {
	i, err := s.job(r)
	return exceptionsOf(i, p), err
}

func exceptionsOf(i api.JobInfo, p api.ExceptionParams) (all api.Exceptions) {
	entries := []api.Exception{}
	for _, f := range i.Failures {
		line, _, _ := strings.Cut(f.Reason, "\n")
		entries = append(entries, api.Exception{Name: line, Stacktrace: f.Reason, Timestamp: f.Last.UnixMilli()})
		all.Root, all.Timestamp = &f.Reason, new(f.Last.UnixMilli())
	}
	slices.Reverse(entries)
	if p.Max != nil && *p.Max >= 0 {
		entries = entries[:min(*p.Max, len(entries))]
	}
	all.History = api.ExceptionHistory{Entries: entries, Truncated: len(entries) < len(i.Failures)}
	return all
}

func jobPlan(i api.JobInfo) api.JobPlan {
	inputs := map[dataflow.OperatorID][]api.PlanInput{}
	for _, e := range i.Plan.Edges {
		exchange := i.Plan.Graph.Edges[e.Edge].Exchange
		inputs[e.To] = append(inputs[e.To], api.PlanInput{Num: len(inputs[e.To]), ID: e.From, ShipStrategy: strings.ToUpper(string(exchange))})
	}
	plan := api.Plan{JID: i.ID, Name: i.Pipeline}
	for _, c := range i.Plan.Chains {
		plan.Nodes = append(plan.Nodes, api.PlanNode{ID: c.ID, Description: chainName(c), Parallelism: c.Parallelism, Inputs: inputs[c.ID]})
	}
	return api.JobPlan{Plan: plan}
}

func jobConfig(i api.JobInfo) api.JobConfig {
	config := api.ExecutionConfig{Params: i.Params}
	for _, c := range i.Plan.Chains {
		config.Parallelism = max(config.Parallelism, c.Parallelism)
	}
	if config.Params == nil {
		config.Params = map[string]string{}
	}
	return api.JobConfig{JID: i.ID, Name: i.Pipeline, Execution: config}
}
