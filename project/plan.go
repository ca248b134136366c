package project

import (
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project/apply"
	"github.com/weirstream/weir/project/freshness"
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
	// Accept has the datasets of Loses that the user has yet to name with --accept.
	Accept []string `json:"accept,omitempty"`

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

	exceptions map[string][]api.CoverageException // as in api.Preview

	losesHistory bool // the rewrite of its table does
	atRisk       []risk

	work api.StepWork // all that the step does, but for the code of its job or its DAG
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

	first   api.Project    // the record with which the apply begins
	applied []api.Resource // as in api.ApplyRequest
	decided *planner
	via     *observer // has the cluster that the plan is for
}

// A key identifies a resource.
type key struct {
	kind api.ResourceKind
	name string
}

func keyOf(r api.Resource) key { return key{r.Kind, r.Name} }

// Refused returns the steps that cannot be done.
func (p *Plan) Refused() []*Step { return p.steps(func(s *Step) bool { return s.Refused != "" }) }

// Supersedes reports whether the plan was made while the cluster was running another apply of the project. That one
// has moved on since, so it must be cancelled, and the plan be made again.
func (p *Plan) Supersedes() bool { return p.decided.before.IsBeingApplied() }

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
