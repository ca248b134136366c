package review

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project"
	"github.com/weirstream/weir/project/freshness"
	"github.com/weirstream/weir/sql/viewdiff"
)

// A Report is the plan of a project, with what else its reviewer needs. It is also the JSON output of weir apply.
type Report struct {
	*project.Plan
	Address     string               `json:"-"`
	Restores    *api.ProjectRevision `json:"restores,omitempty"` // the apply that it goes back to
	FailedTests []FailedTest         `json:"failed_tests,omitempty"`
	Diff        []viewdiff.Result    `json:"diff,omitzero"` // nil without --diff
}

// A FailedTest is one of weir test. It has no name if the tests of the file could not run.
type FailedTest struct {
	File    string `json:"file"`
	Name    string `json:"name,omitempty"`
	Message string `json:"message"`
}

// NameOfStep returns the name of a step's resource as users write it.
func NameOfStep(s *project.Step) string {
	if s.Kind == api.TopicResource {
		return strings.TrimPrefix(s.Name, api.TopicDataset+":")
	}
	return s.Name
}

// Report writes a whole plan.
func (p *Page) Report(r Report) {
	where := r.Environment
	if !p.Markdown { // a pull request may be public
		where += " at " + r.Address
	}
	switch {
	case len(r.Steps) > 0:
		p.heading(0, "The plan for %s in %s:", r.Project, where)
	case r.LeftOut != nil:
		p.heading(0, "The selected part of %s is up to date in %s", r.Project, where)
	default:
		p.heading(0, "%s is up to date in %s", r.Project, where)
	}
	if r.Restores != nil {
		p.notes("goes back to", describeRevision(*r.Restores))
	}
	p.notes("changed, but not selected", strings.Join(r.LeftOut, ", "))
	p.notes("warning", r.Warnings...)
	if p.Markdown && len(r.Steps) > 0 {
		p.summary(r)
	}
	for _, s := range r.Steps {
		p.Step(s)
	}
	if r.FailedTests != nil {
		p.section("Failing tests")
	}
	for _, t := range r.FailedTests {
		p.heading(1, "%s", strings.TrimSuffix(t.File+": "+t.Name, ": "))
		p.block("text", t.Message)
	}
	p.rows(r.Diff)
	p.intervals(r.Freshness)
	p.Cost(r.Cost)
}

func describeRevision(r api.ProjectRevision) string {
	text := fmt.Sprintf("the files of revision %d, from %s", r.Revision, r.At.Format(time.RFC3339))
	if r.Commit != "" {
		text += fmt.Sprintf(" and the commit %.12s", r.Commit)
	}
	if r.State != api.Applied || r.Partial {
		text += "; not all of them were applied at that revision"
	}
	return text
}

func (p *Page) summary(r Report) {
	if r.FailedTests != nil {
		p.notes("refused", count(int64(len(r.FailedTests)), "failing test"))
	}
	rows := [][]string{{"Action", "Resource", "Datasets", "Attention"}}
	for _, s := range r.Steps {
		var ways, marks []string
		for _, c := range s.Datasets {
			if !isUnchanged(c) {
				ways = append(ways, c.Name+": "+nameOfWay(c.Way))
			}
			if c.Rewrites != nil {
				marks = []string{"rewrites history"}
			}
		}
		if slices.ContainsFunc(s.Datasets, func(c api.OutputChange) bool { return c.Exceptions != nil }) {
			marks = append(marks, "new exception")
		}
		if s.Refused != "" {
			marks = append(marks, "refused")
		} else if s.Loses != nil {
			marks = append(marks, "needs consent")
		}
		resource := string(s.Kind) + " " + NameOfStep(s)
		rows = append(rows, []string{string(s.Action), resource, strings.Join(ways, ", "), strings.Join(marks, ", ")})
	}
	p.table(rows)
}

// Step writes one step with its datasets.
func (p *Page) Step(s *project.Step) {
	p.heading(1, "%-8s %-7s %s", s.Action, s.Kind, strings.TrimSuffix(NameOfStep(s)+" ("+s.File+")", " ()"))
	p.notes("", s.Details...)
	own := slices.Clone(s.Loses)
	for _, c := range s.Datasets {
		own = slices.DeleteFunc(own, func(lost string) bool {
			return slices.Contains(c.Loses, strings.TrimPrefix(lost, c.Name+": "))
		})
	}
	p.notes("needs consent", own...)
	if s.Accept != nil {
		p.notes("help", "consent with --accept "+strings.Join(s.Accept, ","))
	}
	p.notes("refused", s.Refused)
	p.datasets(2, s.Datasets)
}

// intervals shows what the freshness goals of a project lead to.
func (p *Page) intervals(all []freshness.Choice) {
	if all == nil {
		return
	}
	rows := [][]string{{"JOB", "CHECKPOINT INTERVAL", "FOR", "GOAL", "EXPECTED LAG"}}
	for _, c := range all {
		interval := c.Interval.String()
		if c.Explicit {
			interval += " (explicit)"
		}
		rows = append(rows, []string{c.Job, interval, fmt.Sprint(c.For), c.Goal.String(), c.Lag.String()})
	}
	p.section("Freshness goals")
	p.table(rows)
}

// Cost writes nothing for a project whose stores charge nothing.
func (p *Page) Cost(cost *api.ProjectCost) {
	if cost == nil {
		return
	}
	rows := [][]string{{"JOB", "CHECKPOINTS", "IF IDLE", "IF BUSY", "MEASURED"}}
	row := func(name, interval string, c api.Cost) {
		measured := "-"
		if c.Measured != nil {
			measured = fmt.Sprintf("$%.2f", *c.Measured)
		}
		rows = append(rows, []string{name, interval, fmt.Sprintf("$%.2f", c.Idle), fmt.Sprintf("$%.2f", c.Busy), measured})
	}
	for _, j := range cost.Jobs {
		if j.Interval < 0 {
			row(j.Job, "on demand", j.Cost)
		} else {
			row(j.Job, "every "+j.Interval.String(), j.Cost)
		}
	}
	row("total", "", cost.Total)
	p.section("Object store requests a month, at S3's prices")
	p.table(rows)
}
