package status

import (
	"cmp"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/lineage"
)

// Unowned returns an empty stand-in for a project, for the jobs and DAGs that belong to none. Stopping one of those is
// not a problem, because no record says that it should run.
func Unowned() *api.Project {
	return &api.Project{Environment: api.DevEnvironment, State: api.Applied}
}

// Owners returns each dataset of some projects with the first that declares, reads or writes it. A job without a project
// that has connections of its own stands for a project.
func Owners(projects []*api.Project, f Facts) map[api.Dataset]*api.Project {
	owners := map[api.Dataset]*api.Project{}
	for _, p := range projects {
		for i := range p.Resources {
			r, owner := &p.Resources[i], p
			if own := f.Jobs[r.Name].Settings; p.Name == "" && r.Kind == api.JobResource && len(own) > 0 {
				owner = &api.Project{Name: "job/" + r.Name, Settings: own}
			}
			for _, d := range datasetsOf(r) {
				owners[d] = cmp.Or(owners[d], owner)
			}
		}
	}
	return owners
}

// datasetsOf returns what a resource declares, checks, reads or writes. A dataset may come more than once.
func datasetsOf(r *api.Resource) (all []api.Dataset) {
	if r.Kind == api.TopicResource || r.Kind == api.TableResource {
		all = append(all, lineage.Parse(r.Name))
	}
	for _, c := range r.Checks {
		all = append(all, c.Dataset)
	}
	for _, o := range r.Outputs {
		all = append(all, o.Dataset)
		for _, in := range o.Inputs {
			all = append(all, in.Dataset)
		}
	}
	return all
}

// JobDetails are what Lineage needs of a job beside the Facts.
type JobDetails struct {
	Datasets   map[dataflow.OperatorID][]api.Dataset // as steps.Outline has them
	Bottleneck string
	Language   string
}

// Lineage returns the graph of some projects, of which one may be Unowned, without the counts of dead letters. It does no
// I/O.
func Lineage(projects []*api.Project, f Facts, details map[string]JobDetails, connectors *spec.Registry) api.Lineage {
	d := decide(projects, nil, f, connectors)
	graph, problems, rows := d.graph, d.problems, d.rows
	b := lineageBuilder{graph: graph, index: map[api.Dataset]int{}, read: map[api.Dataset]float64{},
		Lineage: api.Lineage{At: f.Now, Problems: problems, Datasets: make([]api.LineageDataset, len(rows)), Jobs: []api.LineageJob{}, DAGs: []api.LineageDAG{}, Edges: []api.LineageEdge{}}}
	b.Findings = d.findings
	for i, row := range rows {
		b.index[row.Dataset], b.Datasets[i] = i, api.LineageDataset{DatasetStatus: row, ID: row.Dataset.String()}
	}
	for _, p := range projects {
		for i := range p.Resources {
			b.add(p.Name, &p.Resources[i], f, details)
		}
	}
	for d, rate := range b.read {
		if row := b.dataset(d); row.Rate == nil {
			row.Rate = &rate
		}
	}
	slices.SortFunc(b.Jobs, func(x, y api.LineageJob) int { return cmp.Compare(x.Name, y.Name) })
	slices.SortFunc(b.DAGs, func(x, y api.LineageDAG) int { return cmp.Compare(x.Name, y.Name) })
	return b.Lineage
}

type lineageBuilder struct {
	api.Lineage
	graph *lineage.Graph
	index map[api.Dataset]int     // in Datasets
	read  map[api.Dataset]float64 // the highest rate of a source
}

// dataset returns a node of the graph, or one to throw away if a job no longer fits the record of its project.
func (b *lineageBuilder) dataset(d api.Dataset) *api.LineageDataset {
	if i, ok := b.index[d]; ok {
		return &b.Datasets[i]
	}
	return new(api.LineageDataset)
}

func (b *lineageBuilder) add(project string, r *api.Resource, f Facts, details map[string]JobDetails) {
	for _, d := range datasetsOf(r) {
		if row := b.dataset(d); project != "" && !slices.Contains(row.Projects, project) {
			row.Projects = append(row.Projects, project)
		}
	}
	reads, writes, queue := b.addEdges(r)
	if j := f.Jobs[r.Name]; r.Kind == api.JobResource && j.ID != "" {
		job := summarize(&j)
		job.Project, job.Reads, job.Writes, job.Queue = project, reads, writes, queue
		job.Bottleneck, job.Language = details[r.Name].Bottleneck, details[r.Name].Language
		b.Jobs = append(b.Jobs, job)
		b.addRates(&j, details[r.Name].Datasets)
	}
	if d, known := f.DAGs[r.Name]; r.Kind == api.DAGResource && known {
		dag := api.LineageDAG{Name: r.Name, Project: project, Paused: d.Paused, Reads: reads, Writes: writes}
		if len(d.Runs) > 0 {
			dag.LastRun, dag.Phase = d.Runs[0].ID, d.Runs[0].Phase
		}
		b.DAGs = append(b.DAGs, dag)
	}
}

// addEdges adds the edges of a job or a DAG, and returns the ids of its datasets.
func (b *lineageBuilder) addEdges(r *api.Resource) (reads, writes []string, queue string) {
	first := len(b.Edges)
	for i := range r.Outputs {
		o := &r.Outputs[i]
		to := b.dataset(o.Dataset)
		writes = append(writes, to.ID)
		if o.Mode == api.WriteDeadLetters {
			to.Queue, queue = true, to.ID
		}
		for _, d := range b.graph.Inputs(lineage.Writer{Resource: r, Output: o}) {
			e := api.LineageEdge{From: b.dataset(d).ID, To: to.ID, Job: r.Name}
			if r.Kind == api.DAGResource {
				e.Job, e.DAG = "", r.Name
			} else if r.Kind == api.TableResource { // dbt builds it
				e.Job = ""
			}
			if !slices.Contains(b.Edges[first:], e) {
				b.Edges, reads = append(b.Edges, e), append(reads, e.From)
			}
		}
	}
	for _, c := range r.Checks {
		reads = append(reads, b.dataset(c.Dataset).ID)
	}
	slices.Sort(reads)
	slices.Sort(writes)
	return slices.Compact(reads), slices.Compact(writes), queue
}

func summarize(j *Job) api.LineageJob {
	t := jobmanager.TotalsOf(&j.JobInfo)
	out := api.LineageJob{Name: j.Pipeline, ID: j.ID, Phase: j.Phase, Changed: j.Changed, Restarts: j.Restarts, InRate: t.InRate, OutRate: t.OutRate, Lag: t.Lag, LagBytes: t.LagBytes}
	out.LastFailure, _ = j.lastFailure()
	for _, c := range j.Plan.Chains {
		out.Parallelism = max(out.Parallelism, c.Parallelism)
	}
	return out
}

// addRates adds what a job writes to its datasets, and notes what it reads. The rate of a source with several datasets
// tells nothing about any of them.
func (b *lineageBuilder) addRates(j *Job, datasets map[dataflow.OperatorID][]api.Dataset) {
	if j.Phase != fsm.Running && j.Phase != fsm.Stopping {
		return
	}
	for _, o := range j.Operators {
		switch own := datasets[o.Operator]; {
		case len(own) == 0:
		case j.Plan.Graph.Operator(o.Operator).Kind == dataflow.KindSink:
			row := b.dataset(own[0])
			row.Rate = new(o.InRate + *cmp.Or(row.Rate, new(float64)))
		case len(own) == 1:
			b.read[own[0]] = max(b.read[own[0]], o.OutRate)
		}
	}
}
