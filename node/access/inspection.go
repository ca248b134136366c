package access

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node/datasets"
	"github.com/weirstream/weir/schedule/book"
	"github.com/weirstream/weir/taskmanager/pack"
)

// This file protects the data inside a job: its state, its sample rows, and its errors, which can quote rows.
//
// Invariant: a user sees such data only if they may read every input of the job that produced it. For a checkpoint that
// is the job that wrote it, and not the pipeline's current job, which may have other inputs. The same check applies to
// restoring a checkpoint, because the new job could output the state.
//
// There are exceptions. Errors are restricted by the last known grants while the lake is unreachable. A restore whose
// pack is gone checks only the sources, not the lookup tables.

// MayInspect returns an error unless the caller of ctx may see the rows and keys inside a job. That needs the select
// privilege on every table and topic that the job reads. The job is named by its id or its pipeline.
func (g *Guard) MayInspect(ctx context.Context, job string) error {
	return g.checkInputGrants(ctx, func(in inputGrants) error { return in.checkJob(ctx, job) })
}

// MayReadState is MayInspect for a checkpoint, which an earlier job of the pipeline may have written.
func (g *Guard) MayReadState(ctx context.Context, m *checkpoint.Manifest) error {
	return g.checkInputGrants(ctx, func(in inputGrants) error { return in.check(ctx, in.writerOf(m)) })
}

// MayResume refuses a submission that takes over state which the caller of ctx may not read. The new job could show it.
// startOf returns the checkpoint that the submission would restore, or nil.
func (g *Guard) MayResume(
	ctx context.Context, s *jobmanager.Submission, restore string, startOf func() (*checkpoint.Manifest, error),
) error {
	return g.checkInputGrants(ctx, func(in inputGrants) error {
		in.packOptional = true // a savepoint from another cluster comes without its pack
		j := g.opts.Jobs.Live(s.Pipeline)
		// An upgrade takes over the state of the live job.
		if j != nil && !s.Fresh && restore == "" {
			return in.check(ctx, jobVersion{j.Pipeline, &j.Graph, j.PackHash, j.Params})
		}
		from, err := startOf()
		if from == nil {
			return err
		}
		return in.check(ctx, in.writerOf(from))
	})
}

// checkInputGrants calls check unless the caller of ctx may read everything.
func (g *Guard) checkInputGrants(ctx context.Context, check func(inputGrants) error) error {
	p, err := g.Permit(ctx)
	if err != nil || p.mayReadAll() {
		return err
	}
	return g.opts.Secrets.HideError(check(inputGrants{guard: g, permit: p}))
}

func (p *Permit) mayReadAll() bool {
	return p.rights.MayReadAllOf(p.who, catalog.Person{Admin: true}) == nil
}

// quoteCheckTimeout bounds the read of the grants in MayQuote, so that an unreachable lake does not block the job list.
const quoteCheckTimeout = 3 * time.Second

// AnyResource asks MayQuote about a text that may quote any job, DAG or table.
const AnyResource api.ResourceKind = "any"

// MayQuote returns a check that fails unless the caller of ctx may see the errors and the output of a job or a DAG,
// which can quote rows. The check reads the grants at most once. If the lake is unreachable, it uses the last known
// grants, because users need to see errors most during an outage.
func (g *Guard) MayQuote(ctx context.Context) func(kind api.ResourceKind, name string) error {
	permit := sync.OnceValues(func() (*Permit, error) {
		ctx, cancel := context.WithTimeout(ctx, quoteCheckTimeout)
		defer cancel()
		p, err := g.Permit(ctx)
		last := g.grants.lastRights.Load()
		if err != nil && last != nil {
			who := g.LakeAccess(ctx).Person
			return &Permit{lake: datasets.Lake(g.opts.Lake), who: who, files: g.opts.Files, rights: last}, nil
		}
		return p, err
	})
	return func(kind api.ResourceKind, name string) error {
		p, err := permit()
		switch {
		case err != nil || p.mayReadAll():
			return err
		case kind == AnyResource:
			return p.rights.MayReadAllOf(p.who, catalog.Person{Admin: true})
		case kind == api.DAGResource:
			// The inputs of a task are unknown, but it can read at most what its submitter can.
			return p.rights.MayReadAllOf(p.who, g.submitterOf(ctx, name))
		}
		return g.opts.Secrets.HideError(inputGrants{guard: g, permit: p}.checkJob(catalog.Unobserved(ctx), name))
	}
}

// submitterOf returns the user with whose grants the tasks of a DAG run. If that user is unknown, it assumes an admin,
// which is the strictest choice for MayQuote.
func (g *Guard) submitterOf(ctx context.Context, dag string) catalog.Person {
	var by string
	g.opts.DAGs.Look(func(s *book.State) {
		d := s.DAGs[dag]
		if d != nil {
			by = d.By
		}
	})
	who, err := g.opts.Submitter(by)
	if err != nil {
		return catalog.Person{Admin: true}
	}
	return g.LakeAccess(token.WithCaller(ctx, who)).Person
}

// inputGrants compares the inputs of jobs with the grants of one user.
type inputGrants struct {
	guard        *Guard
	permit       *Permit
	packOptional bool // if the job's pack is gone, check only its sources instead of failing
}

// A jobVersion holds the properties of a job that determine its inputs.
type jobVersion struct {
	pipeline dataflow.Pipeline
	graph    *dataflow.Graph
	packHash string
	params   map[string]string
}

// writerOf returns the job that wrote a checkpoint. Its parameters are known only while the cluster remembers it.
func (in inputGrants) writerOf(m *checkpoint.Manifest) jobVersion {
	v := jobVersion{pipeline: m.Pipeline, graph: &m.Plan.Graph, packHash: m.Pack}
	if j, err := in.guard.opts.Jobs.Job(string(m.Job)); err == nil && j.Pack == m.Pack {
		v.params = j.Params
	}
	return v
}

func (in inputGrants) checkJob(ctx context.Context, job string) error {
	j, err := in.guard.opts.Jobs.Job(job)
	if err != nil {
		return err
	}
	return in.check(ctx, jobVersion{j.Pipeline, &j.Plan.Graph, j.Pack, j.Params})
}

// check returns an error for each source or lookup table of a job that the user may not read.
func (in inputGrants) check(ctx context.Context, v jobVersion) error {
	inputs, err := in.lookupTables(ctx, v)
	if err != nil && !in.packOptional {
		return api.Errorf(api.Forbidden, "the lookup tables of job %s are unknown (%v), so its data is shown only to "+
			"users who may read every database: ask an admin", v.pipeline, err)
	}
	for _, op := range v.graph.Operators {
		if op.Kind != dataflow.KindSink {
			inputs = append(inputs, in.guard.opts.Connectors().Datasets(op)...)
		}
	}
	permit := *in.permit
	permit.skipLinkScan = true
	var errs []error
	action := fmt.Sprintf("job %s has data from", v.pipeline)
	for _, d := range inputs {
		errs = append(errs, in.guard.checkDataset(ctx, &permit, action, d, catalog.Select))
	}
	return errors.Join(errs...)
}

// lookupTables returns the datasets that a flow or an SQL job reads without a source operator. They do not appear in
// the graph, so the job's pack has to be planned again.
func (in inputGrants) lookupTables(ctx context.Context, v jobVersion) ([]spec.Dataset, error) {
	if v.packHash == "" || !in.guard.opts.Plans.IsPlanned(v.graph) {
		return nil, nil
	}
	cache, key := &in.guard.lookups, fmt.Sprintf("%s %q", v.packHash, v.params)
	if known, ok := cache.Load(key); ok {
		return known.([]spec.Dataset), nil
	}
	path, err := in.guard.opts.Plans.Fetch(ctx, v.packHash+pack.Suffix)
	if err != nil {
		return nil, err
	}
	endpoints, err := in.guard.opts.Plans.Endpoints(path, v.params)
	if err != nil {
		return nil, err
	}
	// Clearing the whole cache now and then bounds its size.
	if cache.added.Add(1)%maxLookupCache == 0 {
		cache.Clear()
	}
	// Clip makes callers that append copy the shared slice.
	cache.Store(key, slices.Clip(endpoints.LookedUp))
	return endpoints.LookedUp, nil
}

// A lookupCache holds the results of lookupTables, so that listing jobs does not plan each of them again.
type lookupCache struct {
	sync.Map
	added atomic.Int64
}

const maxLookupCache = 4096
