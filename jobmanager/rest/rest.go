// Package rest is the job manager's HTTP API, on Flink's paths where Flink has
// them, and the page that shows a running cluster.
//
// Every answer is JSON; a refusal is {"errors": ["one sentence"]} with a status of
// 400 or above. Paths: openapi.json beside this file, served at /openapi.json.
//
// Concurrency: the handler may be used by any number of requests at a time.
package rest

import (
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/checkpoint/savepoint"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// A Runner opens packs, which the job manager never does.
type Runner interface {
	// Upload keeps a pack and returns what a Request names it by.
	Upload(ctx context.Context, body io.Reader) (pack string, err error)
	Run(ctx context.Context, r jobmanager.Request) (dataflow.JobID, error)
	// Upgrade lets a running job go on with another pack.
	Upgrade(ctx context.Context, r jobmanager.Request, job string) (dataflow.JobID, error)
	// Processes returns how many of scheduled tasks run on each task manager.
	Processes() map[string]int
	// Preview says what would become of the state of a job.
	Preview(ctx context.Context, r jobmanager.Request, job string) (*jobmanager.Preview, error)
}

// MaxPackBytes is the largest pack that is taken.
const MaxPackBytes = 1 << 30

//go:embed openapi.json
var openapi []byte

//go:embed page.html
var pageHTML string

//go:embed dags.js
var pageDAGs string

//go:embed history.js
var pageHistory string

// page is all in one, so that a browser asks for nothing else.
var page = []byte(strings.NewReplacer("/* dags.js */", pageDAGs, "/* history.js */", pageHistory).Replace(pageHTML))

type api struct {
	jobs   *jobmanager.Manager
	runner Runner
	saved  *savepoints
}

// Serve adds the API and the page to a mux.
func Serve(mux *Mux, jobs *jobmanager.Manager, runner Runner, metrics http.HandlerFunc) {
	copier, _ := runner.(SavepointCopier)
	a := &api{jobs, runner, &savepoints{jobs: jobs, copier: copier}}
	a.saved.routes(mux)
	mux.Route("GET /{$}", token.Anyone, serve("text/html; charset=utf-8", page))
	mux.Route("GET /openapi.json", token.Anyone, serve("application/json", openapi))
	mux.Route("GET /overview", token.Viewer, a.overview)
	mux.Route("GET /jobs", token.Viewer, a.list)
	mux.Route("GET /jobs/overview", token.Viewer, a.list)
	mux.Route("GET /jobs/{id}", token.Viewer, a.info)
	mux.Route("GET /jobs/{id}/checkpoints", token.Viewer, a.checkpoints)
	mux.Route("GET /jobs/{id}/operators/{operator}/why", token.Viewer, a.why)
	mux.Route("POST /jobs/{id}/edges/{from}/{to}/sample", token.Operator, a.sample)      // no GET: it is written down who saw rows
	mux.Route("POST /jobs/{id}/operators/{operator}/hotkeys", token.Operator, a.hotKeys) // likewise
	a.recordRoutes(mux)
	mux.Route("GET /taskmanagers", token.Viewer, a.taskManagers)
	mux.Route("POST /taskmanagers/{id}/drain", token.Operator, a.drainNode(false))
	mux.Route("DELETE /taskmanagers/{id}/drain", token.Operator, a.drainNode(true))
	mux.RouteUpTo("POST /packs", token.Submitter, MaxPackBytes, a.upload)
	mux.Route("POST /jobs", token.Submitter, submitted(a.run))
	mux.Route("PATCH /jobs/{id}", token.Operator, a.cancel)
	mux.Route("POST /jobs/{id}/plan", token.Submitter, submitted(a.preview))
	mux.Route("POST /jobs/{id}/upgrade", token.Submitter, submitted(a.upgrade))
	mux.Route("POST /jobs/{id}/stop", token.Operator, a.stop)
	mux.Route("PATCH /jobs/{id}/rescaling", token.Operator, a.rescale)
	mux.Route("POST /jobs/{id}/savepoints", token.Operator, a.epoch(saving))
	mux.Route("POST /jobs/{id}/checkpoints", token.Operator, a.epoch(checkpointing))
	mux.Route("DELETE /pipelines/{pipeline}/savepoints/{epoch}", token.Operator, a.dispose)
	mux.Route("GET /metrics", token.Viewer, metrics)
	mux.Route("GET /audit", token.Admin, mux.changes)
	mux.Route("GET /me", token.Viewer, mux.me)
	mux.Route("GET /tokens", token.Admin, mux.tokens)
	mux.Route("POST /tokens", token.Admin, mux.createToken)
	mux.Route("DELETE /tokens/{name}", token.Admin, mux.revokeToken)
	a.flinkRoutes(mux)
}

func serve(kind string, body []byte) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", kind)
		w.Write(body)
	}
}

func answer(w http.ResponseWriter, v any, err error) {
	switch {
	case errors.Is(err, jobmanager.ErrNoJob):
		Refuse(w, http.StatusNotFound, err)
	case errors.As(err, new(*RoleError)):
		Refuse(w, http.StatusForbidden, err)
	case errors.Is(err, jobmanager.ErrNotLeading):
		Refuse(w, http.StatusServiceUnavailable, err)
	case err != nil:
		Refuse(w, http.StatusBadRequest, err)
	default:
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(v)
	}
}

// Refuse answers with the reason why not. A body that is too long has its own code.
func Refuse(w http.ResponseWriter, code int, err error) {
	var long *http.MaxBytesError
	if errors.As(err, &long) {
		code, err = http.StatusRequestEntityTooLarge, fmt.Errorf("the body of this request is longer than its limit of %d MiB", long.Limit>>20)
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(map[string][]string{"errors": {err.Error()}}) // who asked may be gone
}

func (a *api) overview(w http.ResponseWriter, _ *http.Request) {
	counts := map[fsm.Phase]int{}
	for _, j := range a.jobs.Jobs() {
		counts[j.Phase]++
	}
	answer(w, overviewOf(counts, a.jobs.Nodes()), nil)
}

func (a *api) list(w http.ResponseWriter, _ *http.Request) {
	jobs := []flinkJob{}
	for _, i := range a.jobs.Jobs() {
		jobs = append(jobs, jobOf(i))
	}
	answer(w, map[string]any{"jobs": jobs, "refused": a.jobs.Refusals()}, nil)
}

func (a *api) info(w http.ResponseWriter, r *http.Request) {
	i, err := a.jobs.Job(r.PathValue("id"))
	answer(w, jobOf(i), err)
}

func (a *api) checkpoints(w http.ResponseWriter, r *http.Request) {
	i, err := a.jobs.Job(r.PathValue("id"))
	answer(w, map[string]any{"history": i.Checkpoints, "completed": i.Epochs}, err)
}

func (a *api) why(w http.ResponseWriter, r *http.Request) {
	op := dataflow.OperatorID(r.PathValue("operator"))
	reasons, err := a.jobs.Why(r.PathValue("id"), op)
	if !seesData(Asker(r)) {
		reasons, err = a.jobs.WhyRedacted(r.PathValue("id"), op, hideReason)
	}
	hot, _ := a.jobs.HotKeys(r.PathValue("id"), op) // fails as Why does
	answer(w, map[string]any{"reasons": reasons, "hot_key": len(hot) > 0}, err)
}

func (a *api) sample(w http.ResponseWriter, r *http.Request) {
	rows, err := a.jobs.Sample(r.Context(), r.PathValue("id"), dataflow.OperatorID(r.PathValue("from")), dataflow.OperatorID(r.PathValue("to")))
	answer(w, map[string][]string{"rows": append([]string{}, rows...)}, err)
}

func (a *api) hotKeys(w http.ResponseWriter, r *http.Request) {
	keys, err := a.jobs.HotKeys(r.PathValue("id"), dataflow.OperatorID(r.PathValue("operator")))
	answer(w, map[string][]string{"keys": append([]string{}, keys...)}, err)
}

func (a *api) upload(w http.ResponseWriter, r *http.Request) {
	pack, err := a.runner.Upload(r.Context(), r.Body)
	answer(w, map[string]string{"pack": pack}, err)
}

// submitted answers with what f makes of the job that the body describes.
func submitted(f func(*http.Request, jobmanager.Request) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var v any
		var req jobmanager.Request
		err := decodeBody(r, &req)
		if err == nil {
			v, err = f(r, req)
		}
		answer(w, v, err)
	}
}

func (a *api) run(r *http.Request, req jobmanager.Request) (any, error) {
	id, err := a.runner.Run(r.Context(), req)
	Note(r, "name", req.Name)
	Note(r, "jobid", string(id))
	Note(r, "restore", savepoint.Public(req.Restore))
	for op, table := range req.State {
		Note(r, "state of "+string(op), savepoint.Public(table))
	}
	return map[string]dataflow.JobID{"jobid": id}, err
}

func (a *api) upgrade(r *http.Request, req jobmanager.Request) (any, error) {
	id, err := a.runner.Upgrade(r.Context(), req, r.PathValue("id"))
	return map[string]dataflow.JobID{"jobid": id}, err
}

func (a *api) preview(r *http.Request, req jobmanager.Request) (any, error) {
	return a.runner.Preview(r.Context(), req, r.PathValue("id"))
}

// decodeBody reads a body that is one JSON value without unknown fields.
func decodeBody(r *http.Request, v any) error {
	dec := json.NewDecoder(r.Body)
	dec.DisallowUnknownFields()
	if err := dec.Decode(v); err != nil {
		return err
	}
	if dec.More() {
		return errors.New("the body has more than one JSON value: send one request for each")
	}
	return nil
}

// id resolves a job id or pipeline name to the job's id.
func (a *api) id(r *http.Request) (dataflow.JobID, error) {
	i, err := a.jobs.Job(r.PathValue("id"))
	return i.ID, err
}

func (a *api) cancel(w http.ResponseWriter, r *http.Request) {
	id, err := a.id(r)
	if mode := r.URL.Query().Get("mode"); err == nil && mode != "" && mode != "cancel" {
		err = errors.New("mode " + strconv.Quote(mode) + " is unknown: the only one is cancel")
	}
	if err == nil {
		err = a.jobs.Cancel(r.Context(), id)
	}
	answer(w, map[string]dataflow.JobID{"jobid": id}, err)
}

// A Savepoint says where an epoch lies.
type Savepoint struct {
	Job      dataflow.JobID `json:"jobid"`
	Epoch    dataflow.Epoch `json:"epoch"`
	Location string         `json:"location"` // object key of the manifest, or a savepoint folder
}

func (a *api) stop(w http.ResponseWriter, r *http.Request) {
	var req savepointRequest
	id, err := a.id(r)
	if err == nil && r.ContentLength != 0 {
		err = req.read(r.Body)
	}
	var ref checkpoint.Ref
	if err == nil {
		Note(r, "drain", strconv.FormatBool(bool(req.Drain)))
		ref, err = a.saved.take(r, id, &req, func() (checkpoint.Ref, error) { return a.jobs.Stop(r.Context(), id, bool(req.Drain)) })
	}
	answer(w, saving.done(id, ref, req.warning()), err)
}

func (a *api) rescale(w http.ResponseWriter, r *http.Request) {
	id, err := a.id(r)
	text := r.URL.Query().Get("parallelism")
	p, perr := strconv.Atoi(text)
	if err == nil && perr != nil {
		err = errors.New("parallelism " + strconv.Quote(text) + " is not a number")
	}
	var ref checkpoint.Ref
	if err == nil {
		Note(r, "parallelism", strconv.Itoa(p))
		ref, err = a.jobs.Rescale(r.Context(), id, p)
	}
	answer(w, rescaling.done(id, ref, ""), err)
}

// epochWithin is how long a checkpoint or savepoint is waited for.
const epochWithin = 10 * time.Minute

func (a *api) epoch(op operation) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var req savepointRequest
		id, err := a.id(r)
		if err == nil && op == saving {
			err = req.readIfObject(r.Body)
		}
		ctx, cancel := context.WithTimeout(r.Context(), epochWithin)
		defer cancel()
		var ref checkpoint.Ref
		switch {
		case err != nil:
		case bool(req.Cancel):
			Note(r, "cancel-job", "true")
			ref, err = a.saved.take(r, id, &req, func() (checkpoint.Ref, error) { return a.jobs.Stop(ctx, id, false) })
		default:
			ref, err = a.saved.take(r, id, &req, func() (checkpoint.Ref, error) { return a.jobs.Checkpoint(ctx, id, op == saving) })
		}
		answer(w, op.done(id, ref, req.warning()), err)
	}
}

func (a *api) dispose(w http.ResponseWriter, r *http.Request) {
	n, err := strconv.ParseUint(r.PathValue("epoch"), 10, 64)
	if err == nil {
		err = a.jobs.Dispose(r.Context(), dataflow.Pipeline(r.PathValue("pipeline")), dataflow.Epoch(n))
	}
	answer(w, struct{}{}, err)
}
