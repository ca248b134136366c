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

// This file decides whether a plan may add exceptions to the coverage of datasets. By default it only warns, because
// released projects have applied such changes without a question.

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

// checkExceptions warns of each dataset that gets a new exception. In a project with strict coverage, it refuses the step
// unless the user has named the dataset. The environment dev is exempt, because weir dev applies each saved file.
func (p *planner) checkExceptions() error {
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
	for _, s := range p.steps(func(s *Step) bool { return s.job != nil }) {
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
			s.Refused = fmt.Sprintf("%s would not be exact, and the project has coverage: strict; accept the new "+
				"exception with --accept %s", names, strings.Join(open, ","))
		default:
			p.warn("%s will not be exact: weir status shows the exception until a rebuild ends it", names)
		}
	}
	return nil
}
