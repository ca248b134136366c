package project

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project/apply"
)

// This file hands the steps of a plan to the leader. Those of a folder without a project run in this process.

// A Version says whose files are applied.
type Version struct {
	Commit string
	Dirty  bool
	User   string

	// These are as in api.Project.
	Files    string
	Partial  bool
	Restores int64
}

// ErrStepsFailed reports an apply in which some steps say why they failed.
var ErrStepsFailed = errors.New("not all steps were applied")

// Apply carries out the plan, whose destructive steps have consent. It calls finished for each step that is done or has
// failed. A failure stops only the steps that depend on it. The leader runs the steps, so the end of ctx stops none.
func (p *Plan) Apply(ctx context.Context, v Version, finished func(*Step)) error {
	ctx = api.WithCredentials(ctx) // the record that it reads is stored again
	if refused := p.Refused(); len(refused) > 0 {
		return fmt.Errorf("the %s %s cannot be applied, so nothing was changed", refused[0].Kind, refused[0].Name)
	}
	if len(p.Steps) == 0 {
		return nil
	}
	h := newHandover(p.via, p.Steps)
	r := &h.request
	r.Record, r.Applied = p.first, p.applied
	r.Record.Commit, r.Record.Dirty, r.Record.User = v.Commit, v.Dirty, v.User
	r.Record.Files, r.Record.Partial, r.Record.Restores = v.Files, v.Partial, v.Restores
	r.Plan.LeftOut, r.Plan.Warnings, r.Plan.Cost = p.LeftOut, p.Warnings, p.Cost
	if err := h.addDAGs(ctx); err != nil {
		return err
	}
	w := apply.Watcher{Say: p.Say, Show: p.Show, Ended: func(r api.StepResult) { finished(p.Steps[r.Step].end(r.Error)) }}
	end, err := w.HandOver(ctx, h.cluster, r, func() error { return h.uploadAll(ctx) })
	switch {
	case err != nil:
		return err
	case end.State == api.Interrupted:
		return errors.Join(fmt.Errorf("%s; run the command again to finish the apply%s", end.Error, DescribePaused(end)),
			ctx.Err())
	}
	for _, s := range p.steps(func(s *Step) bool { return s.Kind == apply.ProjectKind }) {
		finished(s.end(""))
	}
	if end.State == api.ApplyFailed {
		return ErrStepsFailed
	}
	return nil
}

// Apply starts or upgrades the jobs of some steps, at the same time. It does not wait for rebuilds.
func (f *FolderPlan) Apply(ctx context.Context, steps []*FolderStep) error {
	var all []*Step
	for _, s := range steps {
		all = append(all, &s.Step)
	}
	w := apply.Watcher{Ended: func(r api.StepResult) { all[r.Step].end(r.Error) }}
	h := newHandover(f.via, all)
	upload := func(ctx context.Context, pack string) (string, error) {
		i, _ := strconv.Atoi(pack) // addPack has made it
		return h.ops.Upload(ctx, h.packs[i].job)
	}
	_, err := w.Run(ctx, &h.request, apply.Options{Client: h.cluster, Connectors: h.project.connectors, Upload: upload})
	return cmp.Or(ctx.Err(), err)
}

// DescribePaused returns a clause about the jobs that an interrupted apply leaves waiting, or "" if there are none.
func DescribePaused(end api.ApplyProgress) string {
	if end.Paused == nil {
		return ""
	}
	return "; these jobs are, or will be, suspended or stopped until the next apply: " + strings.Join(end.Paused, ", ")
}

func (s *Step) end(failure string) *Step {
	s.Done, s.Failed = failure == "", failure
	return s
}

// A handover is the request for some steps, with the code that they need.
type handover struct {
	*observer
	steps []*Step

	request api.ApplyRequest
	packs   []packUse // by the position that the request names
}

type packUse struct {
	job  *Job
	step int
}

func newHandover(via *observer, steps []*Step) *handover {
	h := &handover{observer: via, steps: steps}
	h.request = api.ApplyRequest{ID: rand.Text(), LoseHistory: via.project.LoseHistory}
	for i, s := range steps {
		work := s.work
		if work.Job != nil && work.Job.Request != nil {
			work.Job.Request.Pack = h.addPack(s.job, i)
		}
		h.request.Work = append(h.request.Work, work)
		h.request.Plan.Steps = append(h.request.Plan.Steps, api.DeploymentStep{
			Action: string(s.Action), Kind: s.Kind, Name: s.Name, File: s.File,
			Details: s.Details, Loses: s.Loses, Datasets: s.Datasets, State: api.StepPending,
		})
	}
	return h
}

func (h *handover) addPack(j *Job, step int) string {
	h.packs = append(h.packs, packUse{j, step})
	return strconv.Itoa(len(h.packs) - 1)
}

// failStep lets a step fail whose code cannot be sent. It returns the error if the cluster has given no verdict.
func (h *handover) failStep(ctx context.Context, step int, err error) error {
	if err == nil || ctx.Err() != nil || apply.IsLost(err) {
		return err
	}
	h.request.Plan.Steps[step].Error = err.Error()
	return nil
}

// addDAGs uploads the bundles of the DAGs, and adds their signed definitions to the request.
func (h *handover) addDAGs(ctx context.Context) error {
	for i, s := range h.steps {
		if s.dag == nil {
			continue
		}
		var def api.DAGDefinition
		err := h.cluster.AcrossLeaders(ctx, func() (err error) {
			def, err = h.ops.PrepareDAG(ctx, s.dag)
			return err
		})
		if err := h.failStep(ctx, i, err); err != nil {
			return err
		}
		def.Tasks = slices.Clone(def.Tasks)
		for k, t := range def.Tasks {
			if t.Job != nil {
				def.Tasks[k].Job = new(*t.Job)
				def.Tasks[k].Job.Pack = h.addPack(s.dag.Jobs[t.Name], i)
			}
		}
		h.request.Work[i].DAG = &def
	}
	return nil
}

func (h *handover) uploadAll(ctx context.Context) error {
	h.request.Packs = make([]string, len(h.packs))
	errs := make([]error, len(h.packs))
	var g errgroup.Group
	g.SetLimit(apply.RequestsAtOnce)
	for i, use := range h.packs {
		g.Go(func() error {
			h.request.Packs[i], errs[i] = h.ops.Upload(ctx, use.job)
			return nil
		})
	}
	_ = g.Wait() // none fails
	for i, use := range h.packs {
		if err := h.failStep(ctx, use.step, errs[i]); err != nil {
			return err
		}
	}
	return nil
}
