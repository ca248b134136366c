package web

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/checkpoint/savepoint"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/jobmanager"
)

func (s *server) savepointOperations() []operation {
	waiting := []api.Code{api.Conflict, api.Timeout}
	return []operation{
		{name: "TakeCheckpoint", route: "POST /jobs/{id}/checkpoints", role: token.Operator, fails: waiting, handler: plain(s.takeCheckpoint),
			summary: "Take a checkpoint now"},
		{name: "TakeSavepoint", route: "POST /jobs/{id}/savepoints", role: token.Operator, fails: waiting,
			handler: readsItself[api.SavepointRequest](plain(s.takeSavepoint)),
			summary: "Take a savepoint"},
		{name: "StopJob", route: "POST /jobs/{id}/stop", role: token.Operator, fails: waiting, handler: readsItself[api.StopRequest](plain(s.stopJob)),
			summary: "Stop a job with a savepoint"},
		{name: "RescaleJob", route: "PATCH /jobs/{id}/rescaling", role: token.Operator, handler: withQuery(s.rescaleJob),
			summary: "Change the parallelism of a running job"},
		{name: "PollCheckpoint", route: "GET /jobs/{id}/checkpoints/{request}", role: token.Viewer, viewer: everything, handler: s.poll(checkpointing),
			summary: "Get the outcome of a checkpoint"},
		{name: "PollSavepoint", route: "GET /jobs/{id}/savepoints/{request}", role: token.Viewer, viewer: everything, handler: s.poll(saving),
			summary: "Get the outcome of a savepoint or a stop"},
		{name: "PollRescale", route: "GET /jobs/{id}/rescaling/{request}", role: token.Viewer, viewer: everything, handler: s.poll(rescaling),
			summary: "Get the outcome of a rescale"},
		{name: "CheckSavepointTarget", route: "POST /savepoint-targets/check", role: token.Submitter, handler: withBody(s.checkTarget),
			summary: "Check that a folder is empty and can be written"},
		{name: "CopySavepoint", route: "POST /pipelines/{pipeline}/savepoints/{epoch}/copy", role: token.Submitter, handler: withBody(s.copySavepoint),
			summary: "Write a savepoint as a self-contained folder; the request can be repeated"},
		{name: "DisposeSavepoint", route: "DELETE /pipelines/{pipeline}/savepoints/{epoch}", role: token.Operator, handler: plain(s.disposeSavepoint),
			fails:   []api.Code{api.InvalidRequest},
			summary: "Delete a savepoint from the checkpoint store"},
	}
}

// epochWithin is how long a checkpoint or savepoint is waited for.
const epochWithin = 10 * time.Minute

// taken gives a code to the error of a checkpoint. Nothing in the request can be wrong by then: the job was not in a
// state to complete it.
func taken(ref checkpoint.Ref, err error) (checkpoint.Ref, error) {
	if errors.Is(err, context.DeadlineExceeded) {
		return ref, api.Errorf(api.Timeout, "it has not completed within %v, and may still do so: weir info shows the job's checkpoints", epochWithin)
	}
	return ref, api.Wrap(api.Conflict, err)
}

func (s *server) takeCheckpoint(r *http.Request) (api.Triggered, error) {
	i, err := s.job(r)
	if err != nil {
		return api.Triggered{}, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), epochWithin)
	defer cancel()
	ref, err := taken(s.jobs.Checkpoint(ctx, i.ID, false))
	return checkpointing.done(i.ID, ref), err
}

func (s *server) takeSavepoint(r *http.Request) (api.Triggered, error) {
	i, err := s.job(r)
	if err == nil {
		err = s.cluster.Erasures().CheckFree(r.Context(), i.Pipeline)
	}
	if err != nil {
		return api.Triggered{}, err
	}
	var req savepointRequest
	if err := req.readIfObject(r.Body); err != nil {
		return api.Triggered{}, unreadable(err)
	}
	ctx, cancel := context.WithTimeout(r.Context(), epochWithin)
	defer cancel()
	if req.Cancel {
		note(r, "cancel-job", "true")
		return s.save(r, &i, &req, func() (checkpoint.Ref, error) { return s.jobs.Stop(ctx, i.ID, false) })
	}
	return s.save(r, &i, &req, func() (checkpoint.Ref, error) { return s.jobs.Checkpoint(ctx, i.ID, true) })
}

func (s *server) stopJob(r *http.Request) (api.Triggered, error) {
	i, err := s.job(r)
	if err == nil {
		err = s.cluster.Erasures().CheckFree(r.Context(), i.Pipeline)
	}
	if err != nil {
		return api.Triggered{}, err
	}
	var req savepointRequest
	if r.ContentLength != 0 {
		if err := req.read(r.Body); err != nil {
			return api.Triggered{}, unreadable(err)
		}
	}
	note(r, "drain", strconv.FormatBool(bool(req.Drain)))
	return s.save(r, &i, &req, func() (checkpoint.Ref, error) { return s.jobs.Stop(r.Context(), i.ID, bool(req.Drain)) })
}

func (s *server) rescaleJob(r *http.Request, p api.RescaleParams) (api.Triggered, error) {
	if (p.Parallelism == 0) == (p.Autoscale == "") {
		return api.Triggered{}, api.Errorf(api.InvalidRequest, "give either the parameter parallelism or autoscale")
	}
	i, err := s.job(r)
	if err != nil {
		return api.Triggered{}, err
	}
	to := jobmanager.Rescaling{Parallelism: p.Parallelism, FromLastCheckpoint: p.FromLastCheckpoint}
	if p.Autoscale != "" {
		to.Autoscale, err = model.ParseAutoscale(p.Autoscale)
		if err != nil {
			return api.Triggered{}, api.Errorf(api.InvalidRequest, "the parameter autoscale: %v", err)
		}
	}
	note(r, "parallelism", cmp.Or(p.Autoscale, strconv.Itoa(p.Parallelism)))
	ref, err := s.jobs.RescaleWith(r.Context(), i.ID, to)
	return rescaling.done(i.ID, ref), err
}

// save takes a savepoint of a job. If the request has Flink's target directory, it also writes the savepoint to a
// new folder below that, and returns the folder as the location.
func (s *server) save(r *http.Request, i *api.JobInfo, req *savepointRequest, take func() (checkpoint.Ref, error)) (api.Triggered, error) {
	to, err := s.target(r.Context(), i.ID, req)
	if err != nil {
		return api.Triggered{}, err
	}
	note(r, "to", savepoint.Public(to))
	ref, err := taken(take())
	done := saving.done(i.ID, ref)
	if err != nil || to == "" {
		return done, err
	}
	if _, err := s.cluster.Savepoints.CopySavepoint(r.Context(), i.Pipeline, ref.Epoch, to); err != nil {
		// The cause's code is not passed on, because it could invite a client to take another savepoint.
		return done, api.Errorf(api.Internal, "savepoint %d is in the checkpoint store, but it was not copied to the target directory: %v; repeat the copy with weir savepoint %s --copy %d --to URL", ref.Epoch, err, i.Pipeline, ref.Epoch)
	}
	done.Location = savepoint.Public(to)
	s.copies.add(done)
	return done, nil
}

// target returns the checked folder for a request's savepoint, or "" for none.
func (s *server) target(ctx context.Context, job dataflow.JobID, req *savepointRequest) (string, error) {
	parent := cmp.Or(req.Target, req.StopTarget)
	if parent == "" {
		return "", nil
	}
	if req.Drain {
		return "", api.Errorf(api.InvalidRequest, "a job that is drained leaves no savepoint: leave out drain or the target")
	}
	to := savepoint.Join(parent, fmt.Sprintf("savepoint-%s-%s", job, strings.ToLower(rand.Text()[:12])))
	err := s.cluster.Savepoints.CheckSavepointTarget(ctx, to)
	if err != nil {
		return "", err
	}
	return to, s.cluster.Access.MayInspect(ctx, string(job)) // before the job is stopped for a copy that would be refused
}

// poll answers with the target folder of a savepoint, if this leader wrote it. Another leader answers with the
// savepoint in the checkpoint store, which restores as well.
func (s *server) poll(t trigger) handler {
	return plain(func(r *http.Request) (api.Poll, error) {
		p := api.Poll{Status: api.PollStatus{ID: "COMPLETED"}}
		i, err := s.job(r)
		if err != nil {
			return p, err
		}
		if location := s.copies.location(i.ID, r.PathValue("request")); t == saving && location != "" {
			p.Operation.Location = location
			return p, nil
		}
		p.Operation, err = t.outcome(&i, r.PathValue("request"))
		return p, err
	})
}

// recentCopies remembers the newest savepoints that were written to a target directory.
type recentCopies struct {
	mu  sync.Mutex
	all []api.Triggered // guarded by mu
}

const keptCopies = 1000

func (c *recentCopies) add(t api.Triggered) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all = append(c.all[max(0, len(c.all)-keptCopies+1):], t)
}

func (c *recentCopies) location(job dataflow.JobID, request string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if at := slices.IndexFunc(c.all, func(t api.Triggered) bool { return t.Job == job && t.Request == request }); at >= 0 {
		return c.all[at].Location
	}
	return ""
}

func (s *server) checkTarget(r *http.Request, req api.CopyRequest) (empty, error) {
	note(r, "to", savepoint.Public(req.To))
	return empty{}, s.cluster.Savepoints.CheckSavepointTarget(r.Context(), req.To)
}

func epochOf(r *http.Request) (dataflow.Epoch, error) {
	n, err := strconv.ParseUint(r.PathValue("epoch"), 10, 64)
	if err != nil || n == 0 {
		return 0, api.Errorf(api.InvalidRequest, "%q is not the number of a savepoint: weir info shows them", r.PathValue("epoch"))
	}
	return dataflow.Epoch(n), nil
}

func (s *server) copySavepoint(r *http.Request, req api.CopyRequest) (done api.CopiedSavepoint, err error) {
	if done.Epoch, err = epochOf(r); err != nil {
		return done, err
	}
	done.Location = savepoint.Public(req.To)
	note(r, "to", done.Location)
	pipeline := dataflow.Pipeline(r.PathValue("pipeline"))
	if i, err := s.jobs.Job(string(pipeline)); err == nil { // a pipeline outlives its jobs
		pipeline, done.Job = i.Pipeline, i.ID
	}
	done.Committed, err = s.cluster.Savepoints.CopySavepoint(r.Context(), pipeline, done.Epoch, req.To)
	return done, err
}

func (s *server) disposeSavepoint(r *http.Request) (empty, error) {
	epoch, err := epochOf(r)
	if err != nil {
		return empty{}, err
	}
	return empty{}, s.jobs.Dispose(r.Context(), dataflow.Pipeline(r.PathValue("pipeline")), epoch)
}
