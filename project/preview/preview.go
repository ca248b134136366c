// Package preview passes a few real records through the operators of a flow, which may be unfinished, and returns the
// rows after each part. It opens no sink, and reads a source only in the way that its spec.Preview describes.
//
// It limits neither the memory nor the time that the operators take, so a server calls it in a process of its own.
//
// Concurrency: calls share nothing. Durability: none.
//
// # What a preview reads
//
// A preview reads the newest records of kafka and delta, and the first ones of files, tail, datagen, postgres and
// mysql. It polls an http source once, unless that has a body. It commits no offset, moves no file and creates no
// replication slot. Other sources get the given records of the flow's tests.
package preview

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/flow/flowjob"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/panictest"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream/spi"
	"github.com/weirstream/weir/stream/streamtest"
)

// Options are the surroundings of a preview.
type Options struct {
	flowjob.Options
	Settings map[string]string // the named connections and lake.root, with the values of their secrets
	Secrets  *secret.Store
	// MayRead returns why a dataset must not be read.
	MayRead func(ctx context.Context, d spec.Dataset) error
	// MayReveal returns why the secrets in the options of a connector, or with no kind in parameters, must not be used.
	MayReveal func(kind string, values map[string]string) error

	Programs bool // scripts and Python functions may run
	Sealed   bool // nothing outside the text may be read, not even a secret

	ReadTimeout time.Duration // for the sources, which are read at the same time; 4s
}

// DefaultLimit is the number of records of each source, unless a request has another.
const DefaultLimit = 20

// A run is one preview.
type run struct {
	Options
	draft  *flowjob.Draft
	limit  int
	stages []api.PreviewStage // one for each of the draft's
}

// Run returns the preview of a flow. When ctx ends, steps that wait for other systems fail, and the rows so far count.
func Run(ctx context.Context, req api.FlowPreviewRequest, o Options) api.FlowPreview {
	r := &run{Options: o, limit: cmp.Or(req.Limit, DefaultLimit), stages: []api.PreviewStage{}}
	admit := func(op plan.Op, python bool) error { return r.admit(ctx, op, python) }
	r.draft = flowjob.ParseDraft(flowjob.DraftOptions{Options: o.Options, Params: req.Params, Reveal: r.reveal, Admit: admit}, req.File, []byte(req.Text))
	for _, s := range r.draft.Stages {
		r.stages = append(r.stages, emptyStage(s))
	}
	errs := r.draft.Errors
	if len(r.stages) > 0 {
		defer r.draft.Python().Close()
		errs = append(errs, r.fill(ctx))
	}
	p := api.FlowPreview{Stages: r.stages, Faults: jobfile.Faults(req.File, errs...)}
	Hide(&p, o.Secrets)
	return p
}

func (r *run) reveal(values map[string]string) (map[string]string, error) {
	if r.Sealed {
		return values, nil
	}
	if err := r.MayReveal("", values); err != nil {
		return nil, err
	}
	return r.Secrets.RevealAll(values)
}

// errSealed is why a preview reads nothing outside its text.
var errSealed = errors.New("this cluster runs only signed packs, and a preview is not signed")

// admit returns why an operator must not run in this preview.
func (r *run) admit(ctx context.Context, op plan.Op, python bool) error {
	program, script := op.(plan.Script)
	lookup, looks := op.(plan.Lookup)
	switch {
	case r.Sealed && (script || python || looks):
		return errSealed
	case !r.Programs && (script || python):
		return errors.New("programs run only on task managers, as the user that these choose; try the step with weir test or weir dev")
	case program.Command != nil:
		return r.MayRead(ctx, spec.Dataset{Kind: spec.Files, Name: "/"}) // it can open any file
	case program.Folder != "":
		return r.MayRead(ctx, spec.Dataset{Kind: spec.Files, Name: program.Folder})
	case lookup.Request != nil && !lookup.Request.Safe():
		return errors.New("its requests use " + lookup.Request.Method + ", which may change something on the server")
	case lookup.Query != nil:
		return errors.New("a preview does not run the queries of a step; try it with weir dev")
	case lookup.Table != "":
		return r.MayRead(ctx, spec.Dataset{Kind: spec.LakeTable, Name: lookup.Table})
	case lookup.File != "":
		return r.MayRead(ctx, spec.Dataset{Kind: spec.Files, Name: lookup.File})
	}
	return nil
}

// fill reads the sources, and gives each stage its rows.
func (r *run) fill(ctx context.Context) error {
	lake, live := r.Settings["lake.root"], map[string]bool{}
	for _, s := range r.draft.Stages {
		live[s.Name] = s.Role == flowjob.SourceRole
	}
	job, err := r.draft.Job(lake, live, nil)
	if err != nil {
		return err
	}
	params, err := r.reveal(job.Graph().Params)
	if err != nil {
		return err
	}
	samples := r.sampleAll(ctx, job)
	for i, s := range samples {
		live[r.stages[i].Name] = s.records != nil
		r.stages[i].Note, r.stages[i].Fields, r.stages[i].Rejected = s.note, s.fields, s.rejected
	}
	if job, err = r.draft.Job(lake, live, params); err != nil {
		return err
	}
	h, err := r.execute(ctx, job, samples)
	if h != nil {
		r.collect(h)
	}
	return r.blame(ctx, err)
}

// execute runs the job on the samples to its end. The harness has the rows so far even with an error.
func (r *run) execute(ctx context.Context, job spi.Job, samples []sample) (h *streamtest.Harness, err error) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case error:
			err = p
		default:
			err = fmt.Errorf("%v", p)
		}
	}()
	h = streamtest.Run(panictest.New(ctx), job, streamtest.StartAt(clock.Wall().Now()))
	for i, s := range samples {
		if s.records != nil {
			h.PushBatch(r.stages[i].Name, s.records)
		} else {
			streamtest.PushAll(h, r.stages[i].Name, s.given)
		}
	}
	h.Drain()
	return h, nil
}

// blame turns the failure of an operator into a note of its stage. It returns any other error.
func (r *run) blame(ctx context.Context, err error) error {
	failure, ok := errors.AsType[*streamtest.OperatorError](err)
	if !ok {
		return err
	}
	i := slices.IndexFunc(r.draft.Stages, func(s flowjob.Stage) bool { return strings.HasPrefix(string(failure.Operator)+" ", s.Name+" ") })
	switch {
	case i < 0:
		return failure.Err
	case ctx.Err() != nil:
		addNote(&r.stages[i], "The preview ends here, because its time is over.")
	default:
		addNote(&r.stages[i], fmt.Sprint("The preview ends here, and the job would fail: ", failure.Err))
	}
	return nil
}

// Hide replaces the values of the secrets that a store has looked up.
func Hide(p *api.FlowPreview, secrets *secret.Store) {
	for i := range p.Faults {
		p.Faults[i].Message = secrets.Hide(p.Faults[i].Message)
	}
	for i := range p.Stages {
		s := &p.Stages[i]
		s.Note = secrets.Hide(s.Note)
		for n, row := range s.Rows {
			s.Rows[n] = secrets.HideJSON(row)
		}
		for n, r := range s.Rejected {
			s.Rejected[n] = api.RejectedRecord{Record: secrets.Hide(r.Record), Reason: secrets.Hide(r.Reason)}
		}
		for n := range s.Fields {
			s.Fields[n].Name = secrets.Hide(s.Fields[n].Name)
		}
	}
}
