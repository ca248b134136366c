package erasures

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/tablename"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/urlstore"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/node/queries"
	"github.com/weirstream/weir/project/erase"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/observed"
	"github.com/weirstream/weir/sql/identity"
)

// This file plans an erasure, which deletes the data of some people from a project. It supplies the planner in package
// erase with facts about the cluster's jobs and tables. Planning changes nothing in the cluster.
//
// A plan must not promise more than the erasure can do. So this file adds each place that may keep the people's data,
// such as savepoints and old object versions in a bucket, as "unreached", with a reason and a remedy.

// erasureFacts implements erase.Facts for a cluster.
type erasureFacts struct {
	erase.Tables
	*Options
	personal []string // see personalTables; set before a rebuild is checked
}

func newErasureFacts(o *Options) erasureFacts {
	return erasureFacts{Options: o, Tables: func(ctx context.Context, table string) (deltalake.Store, error) {
		root, err := o.Datasets.Lake()
		if err != nil {
			return nil, err
		}
		_, _, named := tablename.Split(table)
		if named && !strings.Contains(table, "/") {
			if store, err := o.Datasets.StoreOfTable(ctx, table); store != nil || err != nil {
				return store, err
			}
		}
		at, err := driver.Find(ctx, urlstore.Open, table, root)
		if err != nil {
			return nil, err
		}
		return urlstore.Open(ctx, catalog.Reach(root, at))
	}}
}

// Trace implements erase.Facts. It returns the state and the outputs of a job that the people's data reaches.
func (f erasureFacts) Trace(
	ctx context.Context, job string, known []api.IdentityColumn, changed []string,
) (identity.Reach, error) {
	reach, err := JobEraser{f.Options}.trace(ctx, dataflow.Pipeline(job), known, changed)
	if err != nil || !f.isFinished(job) {
		return reach, err
	}
	// A finished job will never retract a row. So its outputs must be edited directly, which needs an identity column.
	for i := range reach.Outputs {
		switch o := &reach.Outputs[i]; {
		case o.Way == identity.Anonymous || o.Way == identity.Stuck:
		case slices.ContainsFunc(o.Columns, func(c api.IdentityColumn) bool { return !c.Mask }):
			o.Way, o.Sink = identity.Direct, nil
		default:
			o.Way, o.Why = identity.Stuck, "its job has finished, so no deletes reach it"
		}
	}
	reach.Unreached = append(reach.Unreached, api.Unreached{Kind: "job", Name: job,
		Reason: "it has finished, so its checkpoints and savepoints stay", Cure: "delete them"})
	return reach, nil
}

// Dropped implements erase.Facts. It returns the dropped tables that are still in the trash.
func (f erasureFacts) Dropped(ctx context.Context) (map[string][]string, error) {
	cat, err := f.Datasets.Catalog(ctx)
	if err != nil {
		return nil, err
	}
	return cat.Dropped(ctx)
}

// isFinished reports whether a job has read all its input, and so cannot resume.
func (f erasureFacts) isFinished(job string) bool {
	p := dataflow.Pipeline(job)
	return f.Jobs.Live(p) == nil && f.Jobs.Drained(p)
}

// CheckRebuild implements erase.Facts. It returns an error unless the views of a running job can be rebuilt.
func (f erasureFacts) CheckRebuild(ctx context.Context, job string, views, later []string) error {
	if f.Jobs.Live(dataflow.Pipeline(job)) == nil {
		return fmt.Errorf("the job %s does not run", job)
	}
	return f.checkReplacement(ctx, job, views, later)
}

// checkReplacement tries the rebuild as a dry run. It also fails if replacing the rows would break an append-only
// reader, unless that reader's job is in later, and so is rebuilt afterwards anyway.
func (f erasureFacts) checkReplacement(ctx context.Context, job string, views, later []string) error {
	dryRun := api.RebuildRequest{ID: queries.ErasureID, Tables: views, DryRun: true, Personal: f.personal}
	started, err := f.Rebuilds.Rebuild(ctx, job, dryRun)
	for _, r := range started.Readers {
		if err == nil && !slices.Contains(later, string(r.Pipeline)) {
			return fmt.Errorf("that would stop the job %s, which reads only the appends of %s", r.Pipeline, r.Table)
		}
	}
	return err
}

// personalTables returns the tables of a project whose old versions may have people.
func personalTables(p *api.Project) (names []string) {
	g := lineage.NewGraph(p.Resources)
	for _, c := range p.Identities {
		declared := lineage.Parse(c.Dataset)
		for _, d := range append(g.Downstream(declared), declared) {
			if d.Kind == api.TableDataset && !slices.Contains(names, d.Name) {
				names = append(names, d.Name)
			}
		}
	}
	return names
}

// planWithScripts is erase.Plan for a project together with what scripts have computed from its people.
func (f erasureFacts) planWithScripts(
	ctx context.Context, p api.Project, outside []api.Resource, identities []string,
) (api.Erasure, error) {
	lake, err := f.Datasets.Lake()
	if err != nil {
		return api.Erasure{}, err
	}
	scripts, own := observed.OrUnreadable(observed.Read(ctx, lake)), len(p.Resources)
	p.Resources = slices.Concat(p.Resources, scripts.Resources())
	f.personal = personalTables(&p)
	// Other outputs of scripts stay out. Their tables are still written by somebody whom the project does not know.
	isPersonal := func(in api.Input) bool { return slices.Contains(f.personal, in.Dataset.String()) }
	isOther := func(o api.Output) bool { return !slices.ContainsFunc(o.Inputs, isPersonal) }
	for i := own; i < len(p.Resources); i++ {
		p.Resources[i].Outputs = slices.DeleteFunc(p.Resources[i].Outputs, isOther)
	}
	plan, err := erase.Plan(ctx, f, &p, outside, identities)
	if scripts.Unreadable != nil {
		plan.Report(api.Unreached{Kind: string(api.ScriptResource), Name: "unknown scripts",
			Reason: strings.Join(scripts.Unreadable, "; "), Cure: "remove the cause, and erase again"})
	}
	return plan, err
}

// plan returns the checked plan for a request. The plan of a dry run also has row counts.
func (f erasureFacts) plan(ctx context.Context, p *api.Project, req api.ErasureRequest) (plan api.Erasure, err error) {
	if err := erase.CheckValues(p.Identities, req.Values); err != nil {
		return plan, api.Wrap(api.InvalidRequest, err)
	}
	plan, err = f.planWithScripts(ctx, *p, f.Outside(ctx, p), slices.Collect(maps.Keys(req.Values)))
	if err != nil {
		return plan, err
	}
	if err = f.Check(ctx, &plan, req.Values); err == nil && req.DryRun {
		f.markStopped(&plan)
		err = errors.Join(f.reportSavepoints(&plan), f.Count(ctx, &plan, req.Values))
	}
	if err != nil {
		return plan, err
	}
	err = f.reportExternalCopies(&plan)
	return plan, err
}

// isPlanOutdated reports whether an apply since the start of an erasure may have added outputs that its plan lacks.
func (f erasureFacts) isPlanOutdated(ctx context.Context, p *api.Project, r *erasure.Record) bool {
	if !p.At.After(r.Began) {
		return false
	}
	now, err := f.planWithScripts(ctx, *p, nil, slices.Collect(maps.Keys(r.Keys)))
	return err != nil || !erase.Covers(&r.Erasure, &now)
}

// reportSavepoints adds the savepoints that would survive to the plan of a dry run. A real erasure reports them in
// Purge instead.
func (f erasureFacts) reportSavepoints(plan *api.Erasure) error {
	for _, s := range plan.Steps {
		j := f.Jobs.Last(dataflow.Pipeline(s.Job))
		if s.Action != model.EraseCheckpoints || j == nil {
			continue
		}
		info, err := f.Jobs.Job(string(j.ID))
		if err != nil {
			return err
		}
		for _, e := range info.Epochs {
			if e.Kind == checkpoint.Savepoint {
				plan.Report(unreachedSavepoint(j.Pipeline, e.Ref))
			}
		}
	}
	return nil
}

// markStopped marks the steps of a plan that a stopped job would block.
func (f erasureFacts) markStopped(plan *api.Erasure) {
	for i, s := range plan.Steps {
		p := dataflow.Pipeline(s.Job)
		if s.Action == model.EraseState && f.Jobs.Live(p) == nil && !f.isFinished(s.Job) {
			plan.Steps[i].Blocked = errJobStopped(p).Error()
		}
	}
}

// reportExternalCopies adds the copies that an erasure cannot delete: old object versions in buckets.
func (f erasureFacts) reportExternalCopies(plan *api.Erasure) error {
	root, err := f.Datasets.Lake()
	if err != nil {
		return err
	}
	checkpoints, _ := f.Secrets.Reveal(f.Checkpoints) // it was already resolved to open the store
	places := map[string]string{"the lake": root, "the checkpoint store": checkpoints}
	for _, s := range plan.Steps {
		if s.Action == model.EraseHistory || s.Action == model.EraseTexts {
			places[s.Dataset] = s.Dataset
		}
	}
	for _, name := range slices.Sorted(maps.Keys(places)) {
		at := places[name]
		if strings.Contains(at, "://") && !strings.HasPrefix(at, "file://") {
			plan.Report(api.Unreached{Kind: "bucket", Name: name,
				Reason: "it may keep old versions of objects, or empty folders",
				Cure:   "let noncurrent versions and snapshots expire"})
		}
	}
	return nil
}
