package project

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/project/apply"
	"github.com/weirstream/weir/project/bill"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/dagfolder"
	"github.com/weirstream/weir/project/freshness"
	"github.com/weirstream/weir/project/sqljob"
)

// An Action is what a step does.
type Action string

// The actions.
const (
	Create  Action = apply.Create
	Change  Action = "change"
	Start   Action = "start"   // a job that had ended resumes
	Rebuild Action = "rebuild" // some tables are computed again
	Rename  Action = "rename"
	Move    Action = "move" // a view gets another job
	Remove  Action = apply.Remove
	Adopt   Action = "adopt"       // it exists as it should, and the project owns it from now on
	Release Action = apply.Release // a topic or a table stays with its data, and the project no longer owns it
	Retire  Action = apply.Retire  // a DAG loses its schedule and keeps its history, and the project no longer owns it
)

// A Step is what an apply does with one resource.
type Step struct {
	Action  Action           `json:"action"`
	Kind    api.ResourceKind `json:"kind"`
	Name    string           `json:"name"`
	File    string           `json:"file,omitempty"`
	Details []string         `json:"details,omitempty"`
	Loses   []string         `json:"loses,omitempty"`   // a step with any needs consent
	Refused string           `json:"refused,omitempty"` // a plan with any is not applied

	// Datasets says what becomes of each output of a job.
	Datasets []api.OutputChange `json:"datasets,omitempty"`

	Done   bool   `json:"done,omitempty"`
	Failed string `json:"failed,omitempty"`

	job     *Job
	dag     *DAG
	request api.JobRequest
	rebuild *api.Rebuild
	submit  bool // the job is started or upgraded with the request
	live    bool // a version of the job is running
	awaits  bool // its views are being rebuilt, or will be after the request

	table *api.TableDefinition // of a table that is not altered together with the declared ones
	waits []api.Wait           // the changes of tables that the job cannot follow before this step

	losesHistory bool // the rewrite of its table does

	work api.StepWork // all that the step does, but for the code of its job or its DAG
}

// Operations are what needs the command's files and keys.
type Operations interface {
	// Upload sends the pack of a job, and returns its name on the cluster. It may be called concurrently.
	Upload(ctx context.Context, j *Job) (string, error)
	// PrepareDAG uploads the bundle of a DAG, and returns its signed definition.
	PrepareDAG(ctx context.Context, d *DAG) (api.DAGDefinition, error)
	// CheckRebuild returns why the cluster would refuse to compute some tables again with a new version of their job.
	CheckRebuild(ctx context.Context, r api.Rebuild, req api.JobRequest) error
}

// A Plan is the difference between a project and a cluster.
type Plan struct {
	Project     string  `json:"project"`
	Environment string  `json:"environment"`
	Steps       []*Step `json:"steps"`
	// LeftOut names the resources that have changed, and that Project.Select does not select.
	LeftOut []string `json:"left_out,omitempty"`
	// Warnings do not stop the apply, and need no consent.
	Warnings []string `json:"warnings,omitempty"`

	// Cost is what the jobs are expected to cost afterwards, and what they cost now. It is nil for local folders.
	Cost      *api.ProjectCost   `json:"cost,omitempty"`
	Freshness []freshness.Choice `json:"freshness,omitempty"` // as in Project

	// Say and Show report what an apply waits for, as in apply.Watcher.
	Say  func(format string, args ...any)  `json:"-"`
	Show func(now time.Time, doing string) `json:"-"`

	first    api.Project    // the record with which the apply begins
	applied  []api.Resource // as in api.ApplyRequest
	protocol int            // as in api.Projects

	project *Project
	cluster *api.Client
	ops     Operations
	billing api.Billing

	before   api.Project // the newest record; it has no revision if there is none
	owned    map[key]api.Resource
	jobs     map[string]*api.Job // the live job of each pipeline, or else its last
	rebuilds []api.Rebuild
	replaced map[api.Dataset]bool   // the tables whose rows this plan replaces
	narrowed map[api.Dataset]bool   // the tables that lose a column, or in which one gets another type
	partial  map[api.ColumnRef]bool // the columns that get no values from earlier records
	pending  map[api.Dataset]*Step  // the first step that may create or change each dataset
	// successors has what becomes of the columns of each changed table, as successorsOf returns it.
	successors map[api.Dataset]map[string]string
	deployed   map[string]*sqljob.Job // the cluster's version of each SQL job whose pack is not the project's
	older      bool                   // a node of the cluster is older than control.Changes
	only       map[key]bool           // the resources that are selected; nil: all

	names   names
	indexed bool // as in api.Project
	grants  []api.Grant

	sources map[string]api.DAGSource // by DAG; nil on a cluster that is too old to retire DAGs
	held    []api.Resource           // the DAGs of broken files
}

// A key identifies a resource.
type key struct {
	kind api.ResourceKind
	name string
}

func keyOf(r api.Resource) key { return key{r.Kind, r.Name} }

// NewPlan compares a project with a cluster. It uploads the packs of changed jobs, and brings forward the first
// checkpoint of a job that has restored a pin. It changes nothing else.
func NewPlan(ctx context.Context, project *Project, cluster *api.Client, ops Operations) (*Plan, error) {
	ctx = api.WithCredentials(ctx) // to compare parameters and settings
	whole, err := planPart(ctx, project, cluster, ops, nil)
	if err != nil || len(project.Select) == 0 {
		return whole, err
	}
	return whole.selected(ctx)
}

// planPart plans for some resources, or for all if only is nil.
//
// The cluster finishes the last request of an interrupted apply on its own. If that happens between two requests of the
// plan, the list of jobs shows no rebuild yet, and the preview shows none any more. Such a plan is made again.
func planPart(
	ctx context.Context, project *Project, cluster *api.Client, ops Operations, only map[key]bool,
) (*Plan, error) {
	for {
		p, err := planOnce(ctx, project, cluster, ops, only)
		if err != nil || p.before.State != api.Applying || p.Supersedes() {
			return p, err
		}
		now, err := newestJobs(ctx, cluster)
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(project.Jobs, func(j *Job) bool { return !sameVersion(p.jobs[j.Name], now[j.Name]) }) {
			return p, nil
		}
	}
}

// sameVersion reports whether two descriptions, which may be nil, are of one job with one pack.
func sameVersion(a, b *api.Job) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.ID == b.ID && a.Pack == b.Pack
}

func planOnce(
	ctx context.Context, project *Project, cluster *api.Client, ops Operations, only map[key]bool,
) (*Plan, error) {
	p := &Plan{
		Project: project.Config.Name, Environment: project.Environment.Name, Steps: []*Step{},
		project: project, cluster: cluster, ops: ops, Freshness: project.Freshness,
		owned: map[key]api.Resource{}, replaced: map[api.Dataset]bool{},
		narrowed: map[api.Dataset]bool{}, pending: map[api.Dataset]*Step{}, only: only,
		partial: map[api.ColumnRef]bool{}, successors: map[api.Dataset]map[string]string{},
	}
	for _, part := range []func(context.Context) error{
		p.readRecords, p.readJobs, p.planNames, p.readDAGSources, p.planGrants, p.planDatasets, p.planRemovals,
		p.planJobs, p.planIndexes, p.planDAGs, p.planLateRebuilds,
	} {
		if err := part(ctx); err != nil {
			return nil, err
		}
	}
	if err := p.checkNamedLosses(); err != nil {
		return nil, err
	}
	p.planRecord()
	p.warnOfPasswords()
	p.estimateCost()
	p.adaptAdvice()
	p.assignWork()
	return p, nil
}

func (p *Plan) estimateCost() {
	var all []api.JobCost
	for _, j := range p.project.Jobs {
		var running *api.JobInfo
		if last := p.jobs[j.Name]; last != nil {
			running = &last.JobInfo
		}
		c := bill.OfJob(p.billing, j.Name, j.Outputs, p.project.Request(j).Options.Checkpoint.Interval, running)
		if c.Cost != (api.Cost{}) && !j.ends(p.project.connectors) {
			all = append(all, c)
		}
	}
	p.Cost = bill.Sum(all)
}

// Refused returns the steps that cannot be done.
func (p *Plan) Refused() []*Step { return p.steps(func(s *Step) bool { return s.Refused != "" }) }

// Supersedes reports whether the plan was made while the cluster was running another apply of the project. That one
// has moved on since, so it must be cancelled, and the plan be made again.
func (p *Plan) Supersedes() bool { return p.before.IsBeingApplied() }

// Destructive returns the steps that need consent.
func (p *Plan) Destructive() []*Step { return p.steps(func(s *Step) bool { return s.Loses != nil }) }

func (p *Plan) steps(keep func(*Step) bool) []*Step {
	return slices.DeleteFunc(slices.Clone(p.Steps), func(s *Step) bool { return !keep(s) })
}

func (p *Plan) add(s *Step) *Step {
	p.Steps = append(p.Steps, s)
	return s
}

func (p *Plan) warn(format string, args ...any) {
	p.Warnings = append(p.Warnings, fmt.Sprintf(format, args...))
}

// readRecords finds what the project owns, and refuses a cluster that is not that of the environment.
func (p *Plan) readRecords(ctx context.Context) error {
	all, err := p.cluster.Projects(ctx)
	if err != nil {
		return err
	}
	if p.Environment == config.Dev && !all.Development {
		return fmt.Errorf("the cluster at %s is not one of weir dev, so it does not get the environment %s: name its environment with --env", p.cluster.Address(), config.Dev)
	}
	p.billing, p.protocol, p.older = all.Billing, all.Protocol, all.Protocol < control.Changes
	others := map[key]string{}
	for _, record := range all.Projects {
		if record.Name == p.Project {
			p.before = record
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
		return fmt.Errorf("the cluster at %s runs the environment %s of %s, and not %s: check the environment's cluster in %s",
			p.cluster.Address(), p.before.Environment, p.Project, p.Environment, config.FileName)
	}
	for _, r := range p.before.Resources {
		p.owned[keyOf(r)] = r
	}
	var taken []string
	for _, r := range p.project.Resources() {
		if owner, ok := others[keyOf(r)]; ok {
			taken = append(taken, fmt.Sprintf("%s: the project %s owns the %s %s: rename it, or list a topic or a table under external", r.File, owner, r.Kind, r.Name))
		}
	}
	if taken != nil {
		return errors.New(strings.Join(taken, "\n"))
	}
	return p.project.checkChannels(all.Channels)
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

// planRemovals handles what the project owns and no longer has. Readers go before their writers.
func (p *Plan) planRemovals(context.Context) error {
	kept := map[key]bool{}
	for _, r := range p.resources() {
		kept[keyOf(r)] = true
	}
	for _, r := range slices.Backward(p.before.Resources) {
		if kept[keyOf(r)] {
			continue
		}
		s := p.add(&Step{Action: Remove, Kind: r.Kind, Name: r.Name, File: r.File})
		switch j := p.jobs[r.Name]; r.Kind {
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
			if s.live && isFailing(j) {
				s.Loses = append(s.Loses, "it is failing: if it cannot take a savepoint, it is cancelled and loses its state")
			}
			s.Datasets = removedOutputs(r.Outputs, nil)
		default:
			s.Refused = "a newer weir has applied it: use that version"
		}
	}
	return nil
}

func (p *Plan) planDAGs(ctx context.Context) error {
	submitted, err := p.submittedDAGs(ctx)
	if err != nil {
		return err
	}
	for _, d := range p.project.DAGs {
		s := &Step{Action: Change, Kind: api.DAGResource, Name: d.Definition.Name, File: d.File, dag: d, submit: true}
		s.work.Refresh = d.refresh
		was, owned := p.owned[key{s.Kind, s.Name}]
		now, exists := submitted[s.Name]
		switch {
		case !exists:
			s.Action = Create
		case p.sources[s.Name].Retired:
			s.Details = []string{"it was retired, and is scheduled again"}
		case !owned && p.sources[s.Name].Source != "":
			s.Refused = dagfolder.Duplicate(d.File, p.sources[s.Name]).Error() + ", or delete it there and sync that source"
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
func (p *Plan) unfinishedRebuilds() (early, late []api.Rebuild) {
	all := p.before.Rebuilds
	if i := slices.IndexFunc(all, func(r api.Rebuild) bool { return r.Kind == api.DAGResource }); i >= 0 {
		return all[:i], all[i:]
	}
	return all, nil
}

func (p *Plan) planLateRebuilds(context.Context) error {
	_, late := p.unfinishedRebuilds()
	for _, r := range late {
		removes := func(s *Step) bool { return s.disowns() && s.Kind == r.Kind && s.Name == r.Name }
		if p.selects(r.Kind, r.Name) && !slices.ContainsFunc(p.Steps, removes) {
			p.rebuilds = append(p.rebuilds, r)
			p.add(&Step{Action: Rebuild, Kind: r.Kind, Name: r.Name, File: p.owned[key{r.Kind, r.Name}].File, Details: []string{unfinished(r)}, rebuild: &r})
		}
	}
	return nil
}

func unfinished(r api.Rebuild) string {
	return "an earlier command did not finish rebuilding " + strings.Join(r.Tables, ", ")
}

func (p *Plan) submittedDAGs(ctx context.Context) (map[string]api.DAG, error) {
	listed, err := p.cluster.DAGs(ctx, api.DAGParams{})
	all := map[string]api.DAG{}
	for _, d := range listed.DAGs {
		all[d.Name] = d
	}
	return all, err
}

// planRecord adds a step for what changes only the record.
func (p *Plan) planRecord() {
	s, now := &Step{Action: Change, Kind: apply.ProjectKind, Name: p.Project, File: config.FileName}, p.record()
	if p.before.Revision == 0 {
		s.Action = Create
	}
	for _, part := range []struct {
		what        string
		before, now any
		empty       bool
	}{
		{"connections or channels", p.before.Settings, now.Settings, len(p.before.Settings)+len(now.Settings) == 0},
		{"alerts", p.before.Alerts, now.Alerts, len(p.before.Alerts)+len(now.Alerts) == 0},
		{"identities", p.before.Identities, now.Identities, len(p.before.Identities)+len(now.Identities) == 0},
		{"the address for OpenLineage events", p.before.OpenLineage, now.OpenLineage, false},
	} {
		if !part.empty && digestOf(part.before) != digestOf(part.now) {
			s.Details = append(s.Details, part.what)
		}
	}
	for _, c := range p.before.Identities {
		if !slices.Contains(now.Identities, c) {
			s.Details = append(s.Details, c.Dataset+"."+c.Column+" is no longer declared as the identity "+c.Identity)
		}
	}
	if p.before.Revision > 0 {
		s.Details = append(s.Details, changesOfSQL(p.before.SQL, now.SQL)...)
	}
	for _, j := range p.project.Jobs {
		submits := func(s *Step) bool { return s.job == j && s.submit }
		if p.selects(api.JobResource, j.Name) && !slices.ContainsFunc(p.Steps, submits) {
			s.Details = append(s.Details, p.changedGoals(j)...)
		}
	}
	switch {
	case len(p.Steps) > 0 || s.Details != nil || len(now.Resources) == 0:
	case p.before.State != api.Applied:
		s.Details = []string{"the last apply did not record its end"}
	case digestOf(p.before.SQL) != digestOf(now.SQL):
		s.Details = []string{"the functions or the parameters of the SQL editor"}
	case digestOf(p.before.Resources) != digestOf(now.Resources):
		s.Details = []string{"the files or the lineage of its resources"}
	}
	if s.Details != nil {
		p.add(s)
	}
}

// changesOfSQL describes how the language of a project changes. Both may be nil.
func changesOfSQL(before, now *api.ProjectSQL) (details []string) {
	before, now = cmp.Or(before, new(api.ProjectSQL)), cmp.Or(now, new(api.ProjectSQL))
	details = appendChange(details, "dialect", cmp.Or(before.Dialect, "none"), cmp.Or(now.Dialect, "none"))
	details = appendChange(details, "ansi", !before.NonANSI, !now.NonANSI)
	return appendChange(details, "time_zone", cmp.Or(before.TimeZone, "UTC"), cmp.Or(now.TimeZone, "UTC"))
}

// record returns the record of the project, in which each resource has the digest that it had before.
func (p *Plan) record() api.Project {
	r := api.Project{
		Name: p.Project, Environment: p.Environment, Revision: p.before.Revision, Resources: p.resources(),
		Settings: p.project.Settings, Alerts: p.project.Alerts, OpenLineage: p.project.Environment.OpenLineage, Rebuilds: p.rebuilds,
		Identities: p.project.Identities, Erases: p.before.Erases || p.project.Identities != nil,
		Writers: map[string]string{}, Indexed: p.indexed, Granted: p.before.Granted || len(p.grants) > 0,
	}
	// Any other project keeps the record that earlier releases wrote, and that their clusters accept.
	if sql := p.project.SQL(); sql.Dialect != "" || sql.TimeZone != "" || sql.Functions != nil {
		r.SQL = &sql
	}
	maps.Copy(r.Writers, p.before.Writers)
	for _, j := range p.project.Jobs {
		for _, o := range j.Outputs {
			if isKept(o) && p.selects(api.JobResource, j.Name) {
				r.Writers[o.Dataset.String()] = j.Name
			}
		}
	}
	for i := range r.Resources {
		was := p.owned[keyOf(r.Resources[i])]
		r.Resources[i].Digest, r.Resources[i].Submitted = was.Digest, was.Submitted
	}
	for _, s := range p.Steps {
		r.Waiting = append(r.Waiting, s.waits...)
	}
	p.recordNames(&r)
	p.keepUnselected(&r)
	return r
}
