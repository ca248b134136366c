package web

import (
	"net/http"
	"strconv"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint/savepoint"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/project"
)

func (s *server) jobOperations() []operation {
	submitting := []api.Code{api.InvalidSource, api.Conflict}
	return []operation{
		{name: "Jobs", route: "GET /jobs", role: token.Viewer, viewer: jobList.view, handler: plain(s.listJobs),
			summary: "List all jobs, oldest first"},
		{name: "Job", route: "GET /jobs/{id}", role: token.Viewer, viewer: jobFields.view, handler: plain(s.getJob),
			summary: "Get a job with its plan, its operators' figures and its checkpoints"},
		{name: "Checkpoints", route: "GET /jobs/{id}/checkpoints", role: token.Viewer, handler: ofJob(s, checkpointsOf),
			viewer:  fields{"history": checkpointFields.filter}.showing("completed").view,
			summary: "List the recent checkpoints of a job"},
		{name: "UploadPack", route: "POST /packs", role: token.Submitter, maxBytes: node.MaxPackBytes, handler: withStream(uploads(s.Uploads).add),
			summary: "Upload a pack for one later request"},
		{name: "RunJob", route: "POST /jobs", role: token.Submitter, fails: submitting, handler: withBody(s.runJob),
			summary: "Submit a job"},
		{name: "PreviewUpgrade", route: "POST /jobs/{id}/plan", role: token.Submitter, fails: submitting, handler: withBody(s.previewUpgrade),
			summary: "Check what another pack would do to a job's state, and start nothing"},
		{name: "UpgradeJob", route: "POST /jobs/{id}/upgrade", role: token.Submitter, fails: submitting, handler: withBody(s.upgradeJob),
			summary: "Let a running job continue with another pack"},
		{name: "RestoreJob", route: "POST /jobs/{id}/restore", role: token.Submitter, fails: submitting, handler: withBody(s.restoreJob),
			summary: "Run the last version of a pipeline again, from a savepoint or its newest checkpoint"},
		{name: "RebuildTables", route: "POST /jobs/{id}/rebuild", role: token.Submitter, fails: submitting, handler: withBody(s.rebuildTables),
			summary: "Let a job compute some of its tables again, and replace their rows"},
		{name: "CancelJob", route: "PATCH /jobs/{id}", role: token.Operator, handler: withQuery(s.cancelJob),
			summary: "Stop a job at once, without a savepoint"},
		{name: "RenewLease", route: "POST /jobs/{id}/lease", role: token.Operator, likeGet: true,
			handler: withBody(s.renewLease), summary: "Keep a job with a lease alive"},
		{name: "ChangeLease", route: "PATCH /jobs/{id}/lease", role: token.Operator, fails: []api.Code{api.Conflict},
			handler: withBody(s.changeLease), summary: "Pause, resume or end a job with a lease"},
		{name: "Flow", route: "POST /jobs/{id}/flow", role: token.Operator, handler: plain(s.flowText),
			summary: "Get the flow file that a job runs"},
		{name: "SkipRecord", route: "POST /jobs/{id}/skips", role: token.Operator, handler: withBody(s.skipRecord),
			summary: "Let a source skip one record, and restart the job"},
		// It puts rows into the job, as the replay of a flow does.
		{name: "ReplayLetters", route: "POST /jobs/{id}/replays", role: token.Submitter, handler: withBody(s.replayLetters),
			summary: "Give dead letters back to the operators of a running Go job"},
	}
}

// job returns the job that a request names.
func (s *server) job(r *http.Request) (api.JobInfo, error) { return s.jobs.Job(r.PathValue("id")) }

// ofJob makes a handler that responds with a part of a job.
func ofJob[Out any](s *server, part func(api.JobInfo) Out) handler {
	return plain(func(r *http.Request) (out Out, err error) {
		i, err := s.job(r)
		if err != nil {
			return out, err
		}
		return part(i), nil
	})
}

func (s *server) getJob(r *http.Request) (api.Job, error) {
	i, err := s.job(r)
	if err != nil {
		return api.Job{}, err
	}
	i.Notes = append(i.Notes, s.cluster.Queries.TimeFilterNotes(r.Context(), i.Pipeline, i.ID)...)
	return jobOf(i), nil
}

func (s *server) listJobs(r *http.Request) (api.Jobs, error) {
	all := api.Jobs{Jobs: []api.Job{}, Refused: s.jobs.Refusals()}
	upgrading := s.upgradingJobs() // first, so that a job without the note shows the result of its upgrade
	for _, i := range s.jobs.Jobs() {
		if upgrading[i.ID] {
			i.Notes = append(i.Notes, project.UpgradeNote)
		}
		all.Jobs = append(all.Jobs, jobOf(i))
	}
	if err := maskOthers(s, r, all.Jobs, func(j *api.Job) bool { return s.ownsJob(r, j.ID) }); err != nil {
		return all, err
	}
	may := quotesFor(s.cluster, r)
	return all, hideUngranted(all.Jobs, jobFields, func(j *api.Job) error { return may(api.JobResource, string(j.ID)) })
}

func checkpointsOf(i api.JobInfo) api.Checkpoints {
	return api.Checkpoints{Completed: i.Epochs, History: i.Checkpoints}
}

func (s *server) runJob(r *http.Request, req api.JobRequest) (api.JobRef, error) {
	defer uploads(s.Uploads).remove(req.Pack)
	if err := s.provide(r, &req); err != nil {
		return api.JobRef{}, err
	}
	id, err := s.cluster.Run(r.Context(), node.RunRequest(req))
	note(r, "name", req.Name)
	note(r, "jobid", string(id))
	note(r, "restore", savepoint.Public(req.Restore))
	for op, table := range req.State {
		note(r, "state of "+string(op), savepoint.Public(table))
	}
	return api.JobRef{Job: id}, err
}

func (s *server) upgradeJob(r *http.Request, req api.JobRequest) (api.JobRef, error) {
	defer s.trackUpgrade(r)()
	defer uploads(s.Uploads).remove(req.Pack)
	if err := s.provide(r, &req); err != nil {
		return api.JobRef{}, err
	}
	id, err := s.cluster.Upgrade(r.Context(), node.RunRequest(req), r.PathValue("id"))
	return api.JobRef{Job: id}, err
}

func (s *server) restoreJob(r *http.Request, req api.RestoreRequest) (api.JobRef, error) {
	id, err := s.cluster.Restore(r.Context(), r.PathValue("id"), req)
	note(r, "jobid", string(id))
	note(r, "restore", savepoint.Public(req.Savepoint))
	return api.JobRef{Job: id}, err
}

func (s *server) previewUpgrade(r *http.Request, req api.JobRequest) (*api.Preview, error) {
	defer uploads(s.Uploads).remove(req.Pack)
	return s.cluster.Preview(r.Context(), node.RunRequest(req), r.PathValue("id"))
}

func (s *server) rebuildTables(r *http.Request, req api.RebuildRequest) (api.RebuildStarted, error) {
	note(r, "tables", strings.Join(req.Tables, " "))
	noteDryRun(r, req.DryRun)
	if !req.DryRun {
		defer s.trackUpgrade(r)()
	}
	if !req.DryRun && req.Upgrade != nil {
		defer uploads(s.Uploads).remove(req.Upgrade.Pack)
	}
	return s.cluster.Rebuilds.Rebuild(r.Context(), r.PathValue("id"), req)
}

func (s *server) cancelJob(r *http.Request, p api.CancelParams) (api.JobRef, error) {
	i, err := s.job(r)
	if err == nil {
		err = s.cluster.Erasures().CheckCancel(r.Context(), i.Pipeline)
	}
	if err == nil && !(p.DeleteCheckpoints && i.Phase.Terminal()) {
		err = s.jobs.Cancel(r.Context(), i.ID)
	}
	if err == nil && p.DeleteCheckpoints {
		note(r, "delete_checkpoints", "true")
		err = s.jobs.DeleteCheckpoints(r.Context(), i.ID)
	}
	return api.JobRef{Job: i.ID}, err
}

func (s *server) renewLease(r *http.Request, req api.LeaseRenewal) (api.JobRef, error) {
	i, err := s.job(r)
	if err == nil {
		err = s.jobs.RenewLease(i.ID, req.DeferCheckpoints)
	}
	return api.JobRef{Job: i.ID}, err
}

func (s *server) changeLease(r *http.Request, req api.LeaseChange) (api.JobRef, error) {
	note(r, "action", string(req.Action))
	i, err := s.job(r)
	if err == nil {
		err = api.Wrap(api.Conflict, s.cluster.Erasures().CheckFree(r.Context(), i.Pipeline))
	}
	if err == nil {
		err = s.jobs.ChangeLease(r.Context(), i.ID, req.Action)
	}
	return api.JobRef{Job: i.ID}, err
}

func (s *server) flowText(r *http.Request) (api.FlowText, error) {
	job, err := s.job(r)
	if err != nil {
		return api.FlowText{}, err
	}
	file, err := s.jobs.Records().Flow(r.Context(), string(job.ID))
	if err != nil {
		return api.FlowText{}, api.Wrap(api.Internal, err)
	}
	if hasHiddenCredentials(job, file) {
		return api.FlowText{}, api.Errorf(api.Forbidden, "the plan of the PySpark stream %s has credentials as plain text, "+
			"so the cluster does not return it: refer to a secret in the stream's options", job.Pipeline)
	}
	if !s.getsCredentials(r) {
		file = s.maskedFile(file)
	}
	return api.FlowText{Text: file}, nil
}

func (s *server) skipRecord(r *http.Request, req api.SkipRequest) (api.Skip, error) {
	note(r, "source", string(req.Source))
	note(r, "split", req.Split)
	if req.Offset != nil {
		note(r, "offset", strconv.FormatInt(*req.Offset, 10))
	}
	if req.Cancel {
		note(r, "cancel", "true")
	}
	done, err := s.jobs.Records().Skip(r.Context(), r.PathValue("id"), req, caller(r).Name)
	note(r, "split", done.Split) // its full id
	return done, err
}

func (s *server) replayLetters(r *http.Request, req api.ReplayRequest) (api.JobRef, error) {
	if req.Cancel {
		note(r, "cancel", "true")
	}
	id, err := s.jobs.Records().Replay(r.Context(), r.PathValue("id"), req, caller(r).Name)
	if err == nil {
		ids := map[bool][]string{}
		for _, l := range req.Letters {
			ids[l.Done] = append(ids[l.Done], l.ID)
		}
		note(r, "replayed", strings.Join(ids[false], " "))
		note(r, "done", strings.Join(ids[true], " "))
	}
	return api.JobRef{Job: id}, err
}
