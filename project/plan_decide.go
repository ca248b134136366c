package project

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project/bill"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/dagfolder"
)

// decide returns the plan for a project, or for its selection. It is a pure function, but for giving the project's jobs
// the names of their pipelines. Its result means nothing if it has left a question open.
func decide(project *Project, in *inquiry) (*Plan, error) {
	whole := newPlanner(project, in, nil)
	if err := whole.plan(); err != nil || len(project.Select) == 0 {
		return whole.Plan, err
	}
	return whole.selected()
}

// A basis is what all parts of the planner share: the plan so far, and what it is made from.
type basis struct {
	*Plan
	project *Project
	facts   *inquiry

	before api.Project // the newest record; it has no revision if there is none
	owned  map[key]api.Resource
	held   []api.Resource // the DAGs of broken files
	only   map[key]bool   // the resources that are selected; nil: all
}

// A planner makes one plan. It leaves names, tables and jobs to its parts, and decides the other steps and the record.
type planner struct {
	*basis
	names  *namePlanner
	tables *tablePlanner
	jobs   *jobPlanner

	indexed bool // as in api.Project
	grants  []api.Grant
}

func newPlanner(project *Project, in *inquiry, only map[key]bool) *planner {
	d := &basis{project: project, facts: in, only: only, owned: map[key]api.Resource{}}
	p := &planner{basis: d, tables: newTablePlanner(d)}
	p.names = &namePlanner{basis: d, tables: p.tables}
	p.jobs = &jobPlanner{basis: d, names: p.names, tables: p.tables}
	d.Plan = &Plan{
		Project: project.Config.Name, Environment: project.Environment.Name, Steps: []*Step{},
		Freshness: project.Freshness, decided: p,
	}
	return p
}

func (p *planner) plan() error {
	for _, part := range []func() error{
		p.readRecords, p.names.planNames, p.holdBrokenDAGs, p.planGrants, p.tables.planDatasets, p.planRemovals,
		p.jobs.awaitRestores, p.jobs.readDeployed, p.tables.planSharedTables, p.jobs.planJobs,
		p.planIndexes, p.planDAGs, p.planLateRebuilds, p.checkNamedLosses, p.checkConsent, p.warnOfScripts,
	} {
		if err := part(); err != nil || len(p.facts.open) > 0 {
			return cmp.Or(err, errOpen)
		}
	}
	p.planRecord()
	p.warnOfPasswords()
	p.estimateCost()
	p.adaptAdvice()
	p.assignWork()
	return nil
}

func (p *planner) estimateCost() {
	var all []api.JobCost
	for _, j := range p.project.Jobs {
		var running *api.JobInfo
		if last := p.facts.jobs[j.Name]; last != nil {
			running = &last.JobInfo
		}
		c := bill.OfJob(p.facts.projects.Billing, j.Name, j.Outputs, j.options.CheckpointInterval, running)
		if c.Cost != (api.Cost{}) && !j.ends(p.project.connectors) {
			all = append(all, c)
		}
	}
	p.Cost = bill.Sum(all)
}

// readRecords finds what the project owns, and refuses a cluster that is not that of the environment.
func (p *basis) readRecords() error {
	all := p.facts.projects
	if p.Environment == config.Dev && !all.Development {
		return fmt.Errorf("the cluster at %s is not one of weir dev, so it does not get the environment %s: "+
			"name its environment with --env", p.facts.address, config.Dev)
	}
	p.before = deepCopy(recordOf(all, p.Project))
	others := map[key]string{}
	for _, record := range all.Projects {
		if record.Name == p.Project {
			continue
		}
		for _, r := range record.Resources {
			others[keyOf(r)] = record.Name
		}
	}
	if p.Supersedes() {
		p.warn("the cluster is still running the apply by %s, which this one supersedes", cmp.Or(p.before.User, p.before.By))
	}
	if len(p.before.Resources) > 0 && p.before.Environment != p.Environment {
		return fmt.Errorf("the cluster at %s runs the environment %s of %s, and not %s: "+
			"check the environment's cluster in %s",
			p.facts.address, p.before.Environment, p.Project, p.Environment, config.FileName)
	}
	for _, r := range p.before.Resources {
		p.owned[keyOf(r)] = r
	}
	var taken []string
	for _, r := range p.project.Resources() {
		if owner, ok := others[keyOf(r)]; ok {
			taken = append(taken, fmt.Sprintf("%s: the project %s owns the %s %s: "+
				"rename it, or list a topic or a table under external", r.File, owner, r.Kind, r.Name))
		}
	}
	if taken != nil {
		return errors.New(strings.Join(taken, "\n"))
	}
	return p.project.checkChannels(all.Channels)
}

// recordOf returns the newest record of a project, which has no revision if there is none.
func recordOf(all api.Projects, name string) api.Project {
	if i := slices.IndexFunc(all.Projects, func(p api.Project) bool { return p.Name == name }); i >= 0 {
		return all.Projects[i]
	}
	return api.Project{}
}

// planRemovals handles what the project owns and no longer has. Readers go before their writers.
func (p *planner) planRemovals() error {
	kept := map[key]bool{}
	for _, r := range p.resources() {
		kept[keyOf(r)] = true
	}
	for _, r := range slices.Backward(p.before.Resources) {
		if kept[keyOf(r)] {
			continue
		}
		s := p.add(&Step{Action: Remove, Kind: r.Kind, Name: r.Name, File: r.File})
		switch j := p.facts.jobs[r.Name]; r.Kind {
		case api.TopicResource, api.TableResource:
			s.Action, s.Details = Release, []string{"it stays with its data"}
		case api.DAGResource:
			p.planMissingDAG(s)
		case api.JobResource:
			s.Details = append(s.Details, keptSlots(j)...)
			if s.live = j != nil && !j.Phase.Terminal(); s.live {
				s.Loses = []string{"it stops, and its outputs are no longer updated; they stay, and so does its last checkpoint"}
				s.waits = p.earlierWaits(r.Name)
			}
			s.Datasets = removedOutputs(r.Outputs, nil)
		default:
			s.Refused = "a newer weir has applied it: use that version"
		}
	}
	return nil
}

func (p *planner) planDAGs() error {
	for _, d := range p.project.DAGs {
		s := &Step{Action: Change, Kind: api.DAGResource, Name: d.Definition.Name, File: d.File, dag: d, submit: true}
		s.work.Refresh = d.refresh
		was, owned := p.owned[key{s.Kind, s.Name}]
		now, exists := p.facts.dags[s.Name]
		switch {
		case !exists:
			s.Action = Create
		case p.facts.sources[s.Name].Retired:
			s.Details = []string{"it was retired, and is scheduled again"}
		case !owned && p.facts.sources[s.Name].Source != "":
			s.Refused = dagfolder.Duplicate(d.File, p.facts.sources[s.Name]).Error() +
				", or delete it there and sync that source"
		case !owned:
			s.Loses = []string{"it replaces a DAG of that name which was submitted outside the project, and keeps its runs"}
		case was.Digest != d.digest():
		case !was.Submitted.Equal(now.Submitted):
			s.Details = []string{"it was submitted again outside the project"}
		default:
			s.submit = false
		}
		if s.submit && p.selects(s.Kind, s.Name) {
			p.add(s)
		}
	}
	return nil
}

// unfinishedRebuilds returns those that an earlier command left. The first ones are done when their jobs have their
// turn. From the first of a DAG on, they come after everything else, which keeps their order.
func (p *basis) unfinishedRebuilds() (early, late []api.Rebuild) {
	all := p.before.Rebuilds
	if i := slices.IndexFunc(all, func(r api.Rebuild) bool { return r.Kind == api.DAGResource }); i >= 0 {
		return all[:i], all[i:]
	}
	return all, nil
}

func (p *planner) planLateRebuilds() error {
	_, late := p.unfinishedRebuilds()
	for _, r := range late {
		removes := func(s *Step) bool { return s.disowns() && s.Kind == r.Kind && s.Name == r.Name }
		if p.selects(r.Kind, r.Name) && !slices.ContainsFunc(p.Steps, removes) {
			p.jobs.rebuilds = append(p.jobs.rebuilds, r)
			p.add(&Step{
				Action: Rebuild, Kind: r.Kind, Name: r.Name, File: p.owned[key{r.Kind, r.Name}].File,
				Details: []string{unfinished(r)}, rebuild: &r,
			})
		}
	}
	return nil
}

func unfinished(r api.Rebuild) string {
	return "an earlier command did not finish rebuilding " + strings.Join(r.Tables, ", ")
}
