package drive

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/rebuild"
	"github.com/weirstream/weir/project/sqljob"
)

// A Plan is what weir rebuild does, and prints.
type Plan struct {
	Project   string          `json:"project"`
	Resumed   bool            `json:"resumed,omitempty"` // the same command has done the steps before these
	Steps     []Step          `json:"steps"`
	Followers []string        `json:"followers,omitempty"`
	Readers   []ForeignReader `json:"append_only_readers,omitempty"`

	record api.Project
}

// A Step is the part of a plan for one job or DAG.
type Step struct {
	api.Rebuild
	Tasks []string `json:"tasks,omitempty"` // of a DAG, which run again
	Runs  []string `json:"runs,omitempty"`  // in which they do
	Done  bool     `json:"done"`
}

// A ForeignReader is a job that is not rebuilt, and that cannot follow the replacement of a table.
type ForeignReader struct {
	Job   dataflow.Pipeline `json:"job"`
	Table string            `json:"table"`
}

// Tables returns all that the plan replaces, in the order of its steps.
func (p *Plan) Tables() (all []string) {
	for _, s := range p.Steps {
		for _, table := range s.Tables {
			if !slices.Contains(all, table) {
				all = append(all, table)
			}
		}
	}
	return all
}

// Description returns the plan in sentences.
func (p *Plan) Description() (lines []string) {
	if p.Resumed {
		lines = append(lines, "This finishes a rebuild that was interrupted.")
	}
	for i, s := range p.Steps {
		how := ""
		switch tasks := strings.Join(s.Tasks, ", "); {
		case !s.Since.IsZero():
			how = fmt.Sprintf(" from %s on, and leaves the older rows as they are", s.Since.UTC().Format(time.RFC3339))
		case s.Kind != api.DAGResource:
		case len(s.Runs) == 0:
			how = " at its next run, because it has no run to repeat"
		case len(s.Runs) == 1:
			how = fmt.Sprintf(" by running %s again in the run %s", tasks, s.Runs[0])
		default:
			how = fmt.Sprintf(" by running %s again in its %d runs from %s to %s", tasks, len(s.Runs), s.Runs[0], s.Runs[len(s.Runs)-1])
		}
		lines = append(lines, fmt.Sprintf("%d. The %s %s rebuilds %s%s.", i+1, s.Kind, s.Name, strings.Join(s.Tables, ", "), how))
	}
	for _, name := range p.Followers {
		if lineage.Parse(name).Kind == api.TableDataset {
			lines = append(lines, name+" is not rebuilt: run dbt build --full-refresh for its model afterwards.")
			continue
		}
		lines = append(lines, name+" follows the replacement, and is not rebuilt.")
	}
	for _, r := range p.Readers {
		lines = append(lines, fmt.Sprintf("The job %s is not part of this rebuild, and takes only the appends of %s: rebuild its tables afterwards, or run it with --fresh%s.", r.Job, r.Table, spec.FreshLoses))
	}
	return lines
}

// Plan returns the checked plan for a target. It begins with the steps that earlier rebuilds have left.
func (d Driver) Plan(ctx context.Context, t Target) (*Plan, error) {
	record, datasets := t.Project, t.datasets
	if record.State == api.Applying {
		return nil, fmt.Errorf("an apply of the project %s is running or was interrupted: let weir apply finish first", record.Name)
	}
	planned, err := d.planSteps(ctx, &record, datasets)
	if err != nil {
		return nil, err
	}
	// The ids of the steps begin with a digest of the request, by which the same command knows its own.
	request := fmt.Sprintf("%.4x-", sha256.Sum256(fmt.Append(nil, datasets)))
	if !t.Since.IsZero() { // without the time, which an age gives anew for each command
		request = "since-" + request
	}
	plan := &Plan{Project: record.Name, record: record}
	plan.Resumed = slices.ContainsFunc(record.Rebuilds, func(r api.Rebuild) bool { return strings.HasPrefix(r.ID, request) })
	for _, r := range record.Rebuilds {
		r.Error = ""
		plan.Steps = append(plan.Steps, Step{Rebuild: r})
	}
	for _, r := range planned.Steps {
		isNamed := func(table string) bool { return slices.Contains(datasets, lineage.Parse(table)) }
		if slices.ContainsFunc(r.Tables, isNamed) {
			r.Since = t.Since
		}
		if !r.Since.IsZero() && r.Kind != api.JobResource {
			return nil, fmt.Errorf("a DAG writes %s, so --since does not apply: use weir dag backfill %s --rerun",
				r.Tables[0], r.Name)
		}
		if r.ID = request + rand.Text(); !plan.Resumed {
			plan.Steps = append(plan.Steps, Step{Rebuild: r})
		}
	}
	for _, follower := range planned.Followers {
		plan.Followers = append(plan.Followers, follower.String())
	}
	var errs []error
	for i := range plan.Steps {
		errs = append(errs, plan.adapt(&plan.Steps[i], d.checkStep(ctx, plan, &plan.Steps[i])))
	}
	return plan, errors.Join(errs...)
}

// planSteps is rebuild.Of with the drained jobs among its steps, each of which may add further steps.
func (d Driver) planSteps(ctx context.Context, record *api.Project, datasets []api.Dataset) (rebuild.Plan, error) {
	var drained []string
	for {
		planned, err := rebuild.Of(record, datasets, drained...)
		known := len(drained)
		for _, s := range planned.Steps {
			if s.Kind != api.JobResource || slices.Contains(drained, s.Name) {
				continue
			}
			if j, err := d.client.Job(ctx, s.Name); err == nil && isDrained(&j.JobInfo) { // checkStep reports an error
				drained = append(drained, s.Name)
			}
		}
		if len(drained) == known {
			return planned, err
		}
	}
}

// A Target is some datasets of one project that are to be rebuilt.
type Target struct {
	Project  api.Project
	Since    time.Time     // if it is not zero, only the rows from then on are replaced; dependents are rebuilt whole
	datasets []api.Dataset // sorted
}

// Find resolves the names of some datasets. A job stands for all that it writes.
func (d Driver) Find(ctx context.Context, names []string) (t Target, err error) {
	var all api.Projects
	err = d.client.AcrossLeaders(ctx, func() (err error) {
		all, err = d.client.Projects(api.WithCredentials(ctx))
		return err
	})
	if err != nil {
		return t, err
	}
	if len(all.Projects) == 0 {
		return t, errors.New("the cluster has no project, and only a project's tables can be rebuilt: " +
			"run weir apply in the project's folder first")
	}
	var resources []api.Resource
	for _, p := range all.Projects {
		resources = append(resources, p.Resources...)
	}
	graph := lineage.NewGraph(resources)
	var sets []api.Dataset
	for _, name := range names {
		if outputs := graph.OutputsOfJob(name); outputs != nil {
			sets = append(sets, outputs...)
			continue
		}
		set, err := graph.Resolve(name)
		if err != nil {
			return t, err
		}
		sets = append(sets, set)
	}
	for _, set := range sets {
		i := slices.IndexFunc(all.Projects, func(p api.Project) bool { return lineage.NewGraph(p.Resources).Writers(set) != nil })
		switch {
		case i < 0:
			return t, fmt.Errorf("no job or task of a project writes %s: name the tables that are computed from it", set)
		case t.Project.Name != "" && t.Project.Name != all.Projects[i].Name:
			return t, fmt.Errorf("%s belongs to the project %s, and %s to %s: rebuild one project at a time", t.datasets[0], t.Project.Name, set, all.Projects[i].Name)
		}
		t.Project, t.datasets = all.Projects[i], append(t.datasets, set)
	}
	slices.SortFunc(t.datasets, api.Dataset.Compare)
	t.datasets = slices.Compact(t.datasets)
	return t, nil
}

// checkStep returns why a step would be refused, and adds to the plan what the cluster says of it.
func (d Driver) checkStep(ctx context.Context, plan *Plan, s *Step) error {
	if s.Kind == api.DAGResource {
		again, err := d.planRerun(ctx, s.Rebuild)
		s.Tasks = slices.Concat(again.tasks, again.behind)
		for _, run := range again.runs {
			s.Runs = append(s.Runs, run.ID)
		}
		return err
	}
	answer, err := d.startRebuild(ctx, s.Rebuild, nil, true)
	errs := []error{err}
	for _, r := range answer.Readers {
		reader := ForeignReader{r.Pipeline, r.Table}
		if slices.ContainsFunc(plan.Steps, func(s Step) bool { return s.Kind == api.JobResource && s.Name == string(r.Pipeline) }) {
			errs = append(errs, d.checkReader(ctx, lineage.NewGraph(plan.record.Resources), r))
		} else if !slices.Contains(plan.Readers, reader) {
			plan.Readers = append(plan.Readers, reader)
		}
	}
	return errors.Join(errs...)
}

// endpoints returns the datasets of the sources and sinks of an SQL job, or nil for another kind of job.
func (d Driver) endpoints(ctx context.Context, pipeline string) (map[dataflow.OperatorID][]api.Dataset, error) {
	stored, err := d.client.Flow(ctx, pipeline)
	if err != nil && !errors.Is(err, api.Forbidden) {
		return nil, err
	}
	// A Go job has no text, and that of a PySpark stream may be withheld. Without it, checkReader only refuses more.
	if !sqljob.IsStored(stored.Text) {
		return nil, nil
	}
	job, err := sqljob.Open(d.connectors, stored.Text)
	if err != nil {
		return nil, err
	}
	p, err := job.Plan(nil)
	if err != nil {
		return nil, err
	}
	return lineage.OfEndpoints(p, d.connectors)
}

// checkReader refuses a source that takes only appends and leads to a sink outside the lake. The record does not show
// that where a view of the same job lies between the two.
func (d Driver) checkReader(ctx context.Context, project *lineage.Graph, r jobmanager.Reader) error {
	j, err := d.client.Job(api.WithCredentials(ctx), string(r.Pipeline))
	if err != nil {
		return err
	}
	declared, err := d.endpoints(ctx, string(r.Pipeline))
	if err != nil {
		return err
	}
	// The graph does not name the dataset of a sink with retries or dead letters, but the job's SQL does.
	isKeyedInsert := func(set api.Dataset) bool { return slices.ContainsFunc(project.Writers(set), rebuild.IsKeyedInsert) }
	g, reached := &j.Plan.Graph, map[dataflow.OperatorID]bool{r.Source: true}
	for _, op := range g.Operators { // in topological order
		for _, edge := range g.Out(op.Name) {
			reached[g.Edges[edge].To] = reached[g.Edges[edge].To] || reached[op.Name]
		}
		for _, set := range lineage.OfOperator(op, d.connectors) {
			own := declared[op.Name] // more than one if the sink has a failover
			follows := model.Stages(&op) || isKeyedInsert(set) || len(own) == 1 && isKeyedInsert(own[0])
			if !follows && reached[op.Name] && op.Kind == dataflow.KindSink && !model.IsQueue(&op) && set.Kind != api.TableDataset {
				return rebuild.CannotFollow(string(r.Pipeline), set.String(), r.Table)
			}
		}
	}
	return nil
}
