package monitor

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/background"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node/status"
	"github.com/weirstream/weir/node/steps"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
	"github.com/weirstream/weir/taskmanager/process"
)

const (
	// lineagePatience is how long the graph waits for the files of new jobs and DAGs, and then again for the freshness of
	// new datasets.
	lineagePatience = 60 * time.Millisecond
	outlinePatience = 10 * time.Second // for the steps of one job
	loadTimeout     = 30 * time.Second
)

// An Overview shows the jobs and the datasets of a cluster as their authors know them.
type Overview struct {
	opts      Options
	observer  *status.Observer
	outlines  steps.Outlines
	dags      background.Values[string, api.Resource] // by the hash of the definition
	freshness status.FreshnessCache
}

// Overview returns that of the cluster.
func (m *Monitor) Overview() *Overview { return m.overview }

func newOverview(opts Options, observer *status.Observer) *Overview {
	o := &Overview{opts: opts, observer: observer}
	o.outlines.Connectors, o.outlines.Lake = o.opts.Connectors, o.opts.Lake
	o.outlines.Text = func(id dataflow.JobID) (text []byte, err error) {
		err = o.detached(func(ctx context.Context) error {
			text, err = o.opts.Jobs.Records().Flow(ctx, string(id))
			return err
		})
		return text, o.opts.Settings.Secrets.HideError(err)
	}
	o.freshness.Now = clock.Wall().Now
	o.freshness.Read = func(p *api.Project, datasets []api.Dataset) (all map[api.Dataset]status.Freshness) {
		_ = o.detached(func(ctx context.Context) error { // each dataset has its own error
			all = o.observer.Freshness(ctx, p, datasets)
			return nil
		})
		return all
	}
	return o
}

// detached calls f with a context that outlasts a request, but not the term of the leader.
func (o *Overview) detached(f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), loadTimeout)
	defer cancel()
	return o.opts.Jobs.WhileLeading(ctx, f)
}

// Steps returns the steps of a job, which is named by its id or its pipeline. hide, unless it is nil, replaces the texts
// that the job or a connector wrote before they become part of sentences.
func (o *Overview) Steps(ctx context.Context, name string, hide func(string) string) (api.JobSteps, error) {
	j, err := o.opts.Jobs.Job(name)
	if err != nil {
		return api.JobSteps{}, err
	}
	subtasks := o.opts.Jobs.SubtasksOf(j.ID)
	if hide != nil {
		jobmanager.Redact(&j, subtasks, hide)
	}
	ctx, cancel := context.WithTimeout(ctx, outlinePatience)
	defer cancel()
	return o.outlines.Of(ctx, &j).Steps(&j, subtasks, clock.Wall().Now().UTC()), nil
}

// Outline returns the structure of a job.
func (o *Overview) Outline(ctx context.Context, j *jobmanager.Info) *steps.Outline {
	return o.outlines.Of(ctx, j)
}

// News counts how often something has become known that an earlier Lineage lacked.
func (o *Overview) News() int64 { return o.freshness.Firsts() }

// Lineage returns the graph of all datasets, jobs and DAGs, without the counts of dead letters. It has the freshness of
// datasets as far as that is known, and starts to read it again.
func (o *Overview) Lineage(ctx context.Context) (api.Lineage, error) {
	projects, err := o.opts.Settings.Store.All(ctx)
	if err != nil {
		return api.Lineage{}, err
	}
	owned, unowned := map[api.ResourceKind]map[string]bool{api.JobResource: {}, api.DAGResource: {}}, status.Unowned()
	for _, p := range projects {
		for _, r := range p.Resources {
			if names := owned[r.Kind]; names != nil {
				names[r.Name] = true
			}
		}
	}
	projects = append(projects, unowned)
	soon, cancel := context.WithTimeout(ctx, lineagePatience)
	defer cancel()
	unowned.Resources = o.otherDAGs(soon, owned[api.DAGResource])
	facts, details := o.observer.Facts(ctx, projects), map[string]status.JobDetails{}
	for _, name := range slices.Sorted(maps.Keys(facts.Jobs)) {
		j := facts.Jobs[name].JobInfo
		if j.ID == "" || api.IsReplay(j.Pipeline) {
			continue
		}
		outline := o.outlines.Of(soon, &j)
		d := status.JobDetails{Datasets: outline.Datasets, Language: outline.Language()}
		if len(j.Slowest) > 0 {
			d.Bottleneck = outline.Bottleneck(&j, o.opts.Jobs.SubtasksOf(j.ID))
		}
		if details[name] = d; !owned[api.JobResource][name] {
			unowned.Resources = append(unowned.Resources, api.Resource{Kind: api.JobResource, Name: name, Outputs: outline.Outputs})
		}
	}
	soon, cancel = context.WithTimeout(ctx, lineagePatience)
	defer cancel()
	facts.Data = o.freshness.Get(soon, status.Owners(projects, facts))
	return status.Lineage(projects, facts, details, o.opts.Connectors), nil
}

// Outside returns the jobs and DAGs that a project does not own. Unlike Lineage, it waits for their files.
func (o *Overview) Outside(ctx context.Context, p *api.Project) []api.Resource {
	owned := map[api.ResourceKind]map[string]bool{api.JobResource: {}, api.DAGResource: {}}
	for _, r := range p.Resources {
		if names := owned[r.Kind]; names != nil {
			names[r.Name] = true
		}
	}
	all := o.otherDAGs(ctx, owned[api.DAGResource])
	for _, j := range o.opts.Jobs.Jobs() {
		if name := string(j.Pipeline); !owned[api.JobResource][name] {
			all = append(all, api.Resource{Kind: api.JobResource, Name: name, Outputs: o.outlines.Of(ctx, &j).Outputs})
		}
	}
	return all
}

// Lags returns the end-to-end lags and the freshness goals of the datasets of all projects.
func (o *Overview) Lags(ctx context.Context) ([]api.DatasetStatus, error) {
	projects, err := o.opts.Settings.Store.All(ctx)
	if err != nil {
		return nil, err
	}
	return status.Lags(projects, o.observer.Facts(ctx, projects), o.opts.Connectors), nil
}

// Findings returns the findings of all projects, also those that count as problems.
func (o *Overview) Findings(ctx context.Context) (map[string][]api.Problem, error) {
	projects, err := o.opts.Settings.Store.All(ctx)
	return o.observer.Findings(projects), err
}

// otherDAGs returns the DAGs that no project owns. One whose files are not read before ctx ends has no outputs yet.
func (o *Overview) otherDAGs(ctx context.Context, owned map[string]bool) (all []api.Resource) {
	hashes, definitions, used := map[string]string{}, map[string]schedule.DAG{}, map[string]bool{}
	o.opts.Book.Look(func(s *book.State) {
		for name, d := range s.DAGs {
			if !owned[name] {
				hashes[name], definitions[name], used[d.Definition] = d.Definition, *s.Definitions[d.Definition], true
			}
		}
	})
	o.dags.Keep(used)
	for _, name := range slices.Sorted(maps.Keys(hashes)) {
		r, _ := o.dags.Get(ctx, hashes[name], func() (api.Resource, error) { return o.readDAG(definitions[name]) }) // a later call has it
		r.Kind, r.Name = api.DAGResource, name
		all = append(all, r)
	}
	return all
}

// readDAG finds the outputs and the checks of a submitted DAG, which has the checksums of its files.
func (o *Overview) readDAG(d schedule.DAG) (r api.Resource, err error) {
	hashes := d.Files
	d.Files = map[string]string{}
	err = o.detached(func(ctx context.Context) error {
		for _, t := range d.Tasks {
			if file, ok := t.SQLFile(); ok && hashes[file] != "" {
				text, err := objstore.ReadAll(ctx, o.opts.Store, process.TaskFiles+hashes[file])
				if err != nil {
					return err
				}
				d.Files[file] = string(text)
			}
		}
		return nil
	})
	if err == nil {
		r.Outputs, r.Checks, _, _ = lineage.OfDAG(&d)
	}
	return r, err
}
