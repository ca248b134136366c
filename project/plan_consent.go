package project

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/lineage"
)

// This file decides which datasets the user must name with --accept or --lose-history: those that get a new exception
// in their coverage, that lose rows or state, or that get rows a second time. --yes covers none of these, because a
// script gives it whatever the plan says.

// A risk is an entry of Step.Loses to which only the names of its datasets consent.
type risk []api.Dataset

// risks notes a loss of rows or state, or rows that are sent again. Without datasets, all outputs of the step's job are
// affected.
func (s *Step) risks(loss string, datasets ...api.Dataset) {
	if datasets == nil {
		datasets = keptBy(s.job.Outputs)
	}
	s.Loses, s.atRisk = append(s.Loses, loss), append(s.atRisk, datasets)
}

// keptBy returns the datasets that keep the rows of some outputs. The result is not nil.
func keptBy(outputs []api.Output) []api.Dataset {
	all := []api.Dataset{}
	for _, o := range outputs {
		if isKept(o) {
			all = append(all, o.Dataset)
		}
	}
	return all
}

// Unaccepted returns the datasets that the plan puts at risk, and that the user has not named.
func (p *Plan) Unaccepted() (names []string) {
	for _, s := range p.Steps {
		names = append(names, s.Accept...)
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

// Destructive returns the steps that need a confirmation, because no name consents to all that they do.
func (p *Plan) Destructive() []*Step {
	return p.steps(func(s *Step) bool {
		return len(s.Loses) > len(s.atRisk) || slices.ContainsFunc(s.atRisk, func(r risk) bool { return len(r) == 0 })
	})
}

// examineTopics asks which exceptions a new job would start with. Only a topic can tell that it has lost records. The
// preview may be refused because the apply has yet to create a table, and then the coverage shows them later.
func (p *jobPlanner) examineTopics(s *Step) error {
	isTopic := func(d api.Dataset) bool { return d.Kind == api.TopicDataset }
	if s.Refused != "" || s.job.Definition == nil || !slices.ContainsFunc(inputsOf(s.job.Outputs), isTopic) {
		return nil
	}
	answer, err := p.ask(s)
	s.exceptions = answer.Exceptions
	return err
}

// noteExceptions gives the outputs of a flow or a new job the exceptions that the cluster has found in its preview.
func noteExceptions(s *Step) {
	for i, c := range s.Datasets {
		for table, exceptions := range s.exceptions {
			if lineage.Table(table) == s.job.datasetOf(c) {
				s.Datasets[i].Exceptions = exceptions
			}
		}
	}
}

// checkConsent compares the plan with the datasets that the user has named.
func (p *planner) checkConsent() error {
	known := p.namesOfDatasets()
	accepted := map[api.Dataset]bool{}
	for i, name := range slices.Concat(p.project.Accept, p.project.LoseHistory) {
		meant := known[lineage.Table(name).String()]
		if meant == nil && i < len(p.project.Accept) {
			return fmt.Errorf("--accept: the project has no table, view or sink %q%s",
				name, didYouMean(name, slices.Sorted(maps.Keys(known))))
		}
		for _, d := range meant {
			accepted[d] = true
		}
	}
	for _, s := range p.Steps {
		p.riskRenamedDAG(s)
		for _, d := range slices.Concat(s.atRisk...) {
			if !accepted[d] && !slices.Contains(s.Accept, d.String()) {
				s.Accept = append(s.Accept, d.String())
			}
		}
		if s.job != nil {
			p.checkExceptions(s, accepted)
		}
	}
	return nil
}

// riskRenamedDAG asks for consent if a new DAG catches up on tables that a removed one has written. Which intervals
// have run is remembered by a DAG's name, so it would load them again.
func (p *planner) riskRenamedDAG(s *Step) {
	if s.dag == nil || s.Action != Create || !s.dag.Definition.Schedule.Catchup {
		return
	}
	for _, gone := range p.steps(func(other *Step) bool { return other.Kind == s.Kind && other.disowns() }) {
		written := keptBy(p.owned[key{gone.Kind, gone.Name}].Outputs)
		for _, d := range keptBy(s.dag.Outputs) {
			if slices.Contains(written, d) {
				s.risks(fmt.Sprintf("it catches up on the intervals that the DAG %s has written to %s: keep that name, "+
					"or give the schedule a later start", gone.Name, d), d)
			}
		}
	}
}

// checkExceptions refuses a step that gives a dataset a new exception, unless that is accepted. It only warns with
// coverage: warn, and in the environment dev, because weir dev applies each saved file.
func (p *planner) checkExceptions(s *Step, accepted map[api.Dataset]bool) {
	noteExceptions(s)
	var open []string
	for _, c := range s.Datasets {
		if c.Exceptions != nil && !accepted[s.job.datasetOf(c)] {
			open = append(open, c.Name)
		}
	}
	switch names := strings.Join(open, ", "); {
	case open == nil || s.Refused != "":
	case p.project.Config.StrictCoverage && p.Environment != config.Dev:
		s.Refused = fmt.Sprintf("%s would not be exact: accept the new exception with --accept %s",
			names, strings.Join(open, ","))
	default:
		p.warn("%s will not be exact: weir status shows the exception until a rebuild ends it", names)
	}
}
