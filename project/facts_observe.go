package project

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/apply"
	"github.com/weirstream/weir/project/dagfolder"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/observed"
	"github.com/weirstream/weir/project/sqljob"
)

// This file has all I/O of planning.

// Operations are what needs the command's files and keys.
type Operations interface {
	// Upload sends the pack of a job, and returns its name on the cluster. It may be called concurrently.
	Upload(ctx context.Context, j *Job) (string, error)
	// PrepareDAG uploads the bundle of a DAG, and returns its signed definition.
	PrepareDAG(ctx context.Context, d *DAG) (api.DAGDefinition, error)
	// CheckRebuild returns why the cluster would refuse to compute some tables again with a new version of their job.
	CheckRebuild(ctx context.Context, r api.Rebuild, req api.JobRequest) error
}

// NewPlan compares a project with a cluster. It uploads the packs of changed jobs, and brings forward the first
// checkpoint of a job that has restored a pin. It changes nothing else.
//
// The cluster finishes the last request of an interrupted apply on its own. If that happens between two requests of the
// plan, the list of jobs shows no rebuild yet, and the preview shows none any more. Such a plan is made again.
func NewPlan(ctx context.Context, project *Project, cluster *api.Client, ops Operations) (*Plan, error) {
	ctx = api.WithCredentials(ctx) // to compare parameters and settings
	o := &observer{project: project, cluster: cluster, ops: ops}
	for {
		f, err := o.observe(ctx)
		if err != nil {
			return nil, err
		}
		p, err := complete(ctx, o, f, func(in *inquiry) (*Plan, error) { return decide(project, in) })
		if err != nil {
			return nil, err
		}
		p.via = o
		if p.decided.before.State != api.Applying || p.Supersedes() {
			return p, nil
		}
		now, err := newestJobs(ctx, cluster)
		changed := func(j *Job) bool { return !sameVersion(f.jobs[j.Name], now[j.Name]) }
		if err != nil || !slices.ContainsFunc(project.Jobs, changed) {
			return p, err
		}
	}
}

// PlanFolder compares the jobs in some files with a cluster. given has what the command line says of all of them.
func PlanFolder(
	ctx context.Context, connectors *spec.Registry, files map[string]jobfile.Definition, given api.JobRequest,
	cluster *api.Client, ops Operations,
) (*FolderPlan, error) {
	ctx = api.WithCredentials(ctx) // to compare parameters
	o := &observer{project: &Project{connectors: connectors}, cluster: cluster, ops: ops}
	for _, file := range slices.Sorted(maps.Keys(files)) {
		d := files[file]
		j := &Job{source: source{File: file, Path: file}, Name: d.Pipeline(), Definition: d, Params: d.Given(given.Params)}
		o.project.Jobs = append(o.project.Jobs, j)
	}
	jobs, err := newestJobs(ctx, cluster)
	if err != nil {
		return nil, err
	}
	return complete(ctx, o, &facts{jobs: jobs, answers: map[string]answer{}}, func(in *inquiry) (*FolderPlan, error) {
		return &FolderPlan{Steps: decideFolder(o.project, in, given), via: o}, nil
	})
}

// sameVersion reports whether two descriptions, which may be nil, are of one job with one pack.
func sameVersion(a, b *api.Job) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.ID == b.ID && a.Pack == b.Pack
}

// An observer finds the facts for the plan of a project.
type observer struct {
	project *Project
	cluster *api.Client
	ops     Operations

	loaderMu sync.Mutex // held while the project's loader is asked
}

// observe returns the facts that every plan needs.
func (o *observer) observe(ctx context.Context) (f *facts, err error) {
	f = &facts{address: o.cluster.Address(), now: clock.Wall().Now(), nonce: rand.Text(), answers: map[string]answer{}}
	if f.projects, err = o.cluster.Projects(ctx); err != nil { // first, because an apply stores its record first
		return nil, err
	}
	var g errgroup.Group
	g.Go(func() (err error) {
		f.jobs, err = o.readJobs(ctx, recordOf(f.projects, o.project.Config.Name))
		return err
	})
	g.Go(func() (err error) {
		f.sources, err = dagfolder.Sources(ctx, o.cluster)
		return err
	})
	g.Go(func() error {
		listed, err := o.cluster.DAGs(ctx, api.DAGParams{})
		f.dags = map[string]api.DAG{}
		for _, d := range listed.DAGs {
			f.dags[d.Name] = d
		}
		return err
	})
	g.Go(func() error {
		f.scripts = observed.OrUnreadable(o.cluster.Scripts(ctx)) // they only cause warnings
		return nil
	})
	return f, g.Wait()
}

// newestJobs returns the live job of each pipeline, or else its last.
func newestJobs(ctx context.Context, cluster *api.Client) (map[string]*api.Job, error) {
	jobs := map[string]*api.Job{}
	listed, err := cluster.Jobs(ctx)
	for i := range listed.Jobs {
		j := &listed.Jobs[i]
		if last := jobs[string(j.Pipeline)]; last == nil || last.Phase.Terminal() {
			jobs[string(j.Pipeline)] = j
		}
	}
	return jobs, err
}

// complete adds answers to some facts until a pass leaves no question open, and returns the result of that pass.
func complete[T any](ctx context.Context, o *observer, f *facts, pass func(*inquiry) (*T, error)) (*T, error) {
	for ctx.Err() == nil {
		in := &inquiry{facts: f, open: map[string]question{}}
		if result, err := pass(in); len(in.open) == 0 {
			return result, err
		}
		var mu sync.Mutex
		var g errgroup.Group
		g.SetLimit(apply.RequestsAtOnce)
		for key, q := range in.open {
			g.Go(func() error {
				value, err := o.answer(ctx, q)
				mu.Lock()
				defer mu.Unlock()
				f.answers[key] = answer{value, err}
				return nil
			})
		}
		_ = g.Wait() // none fails
	}
	return nil, ctx.Err()
}

func (o *observer) answer(ctx context.Context, q question) (any, error) {
	switch q.About {
	case aboutPreview, aboutSystems, aboutRebuild:
		return o.answerWithPack(ctx, q)
	case aboutDatasets:
		return o.cluster.ApplyDatasets(ctx, *q.Datasets)
	case aboutTable:
		return apply.Table(ctx, o.cluster, q.Name)
	case aboutInput:
		o.loaderMu.Lock()
		defer o.loaderMu.Unlock()
		return (&tableFinder{loader: o.project.loader}).Table(q.Name)
	case aboutLake:
		t, err := o.project.loader.options.Lake.Table(q.Name)
		return t != nil || err != nil, nil
	case aboutFiles:
		return o.cluster.ProjectFiles(ctx, o.project.Config.Name, q.Name, api.ProjectFilesParams{})
	case aboutText:
		stored, err := o.cluster.Flow(ctx, q.Name)
		return stored.Text, err
	case aboutCode:
		stored, err := o.cluster.Flow(ctx, q.Name)
		switch {
		case apply.IsLost(err):
			return nil, err
		case !sqljob.IsStored(stored.Text):
			return nil, nil
		}
		return sqljob.Open(o.project.connectors, stored.Text)
	case aboutFirstCommit:
		return nil, o.awaitFirstCommit(ctx, q.Name)
	case aboutSlots:
		cluster, err := o.cluster.Overview(ctx)
		return cluster.SlotsAvailable, err
	}
	panic("project: a question about " + q.About)
}

// answerWithPack uploads the pack for each question, because the cluster deletes a pack that it has used.
func (o *observer) answerWithPack(ctx context.Context, q question) (_ any, err error) {
	r := *q.Request
	if r.Pack, err = o.ops.Upload(ctx, q.job); err != nil {
		return nil, err
	}
	switch q.About {
	case aboutRebuild:
		return nil, o.ops.CheckRebuild(ctx, *q.Rebuild, r)
	case aboutSystems:
		systems, err := o.cluster.CheckSystems(ctx, r)
		if !apply.IsLost(err) { // submitting the job reports any other error
			err = nil
		}
		return systems, err
	}
	preview, err := o.cluster.PreviewUpgrade(ctx, q.Name, r)
	if err != nil && !apply.IsLost(err) {
		preview.Refused, err = strings.ReplaceAll(err.Error(), r.Pack, q.job.File), nil
	}
	return preview, err
}

func (o *observer) awaitFirstCommit(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, apply.Patience)
	defer cancel()
	for {
		j, err := o.cluster.Job(ctx, name)
		switch {
		case err != nil || slices.ContainsFunc(j.Own(), func(e fsm.EpochRecord) bool { return e.Finished }):
			return err
		case j.Phase.Terminal() || j.Phase == fsm.Suspended:
			return fmt.Errorf("it is %s", j.Phase)
		case isFailing(&j):
			return errors.New("it is failing")
		case j.Own() != nil:
		case j.Options.Checkpoint.Interval < 0:
			return errors.New("it takes checkpoints only on demand")
		case j.Phase == fsm.Running:
			_, _ = o.cluster.TakeCheckpoint(ctx, string(j.ID)) // if it fails, it is asked for again
		}
		if err := clock.Sleep(ctx, clock.Wall(), pollEvery); err != nil {
			return err
		}
	}
}
