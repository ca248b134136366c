package project

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/mysql"
	"github.com/weirstream/weir/connectors/postgres"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/project/apply"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/lineage"
)

// checkSystems refuses the step of a job whose database or server cannot be reached, and plans a new snapshot for the
// sources that cannot continue. It reports whether there are any. A job that runs on as it is needs no check.
func (p *jobPlanner) checkSystems(s *Step, differs bool) (snapshots bool, err error) {
	last := p.facts.jobs[s.Name]
	outside := slices.ContainsFunc(datasetsOf(s.job.Outputs), func(d api.Dataset) bool {
		return d.Kind != api.TableDataset && d.Kind != api.TopicDataset && d.Kind != lineage.FilesDataset
	})
	if !outside || !s.submit && (last == nil || last.Reason == "" || last.Phase.Terminal()) {
		return false, nil
	}
	answer, err := ask[api.Systems](p.facts, s.question(aboutSystems))
	if err != nil {
		return false, err
	}
	for _, system := range answer.Systems {
		unusable := fmt.Sprintf("the %s server of %q cannot be used: %s", system.Connector, system.Name, system.Error)
		isDatabase := system.Connector == postgres.Kind || system.Connector == mysql.Kind // it may be another one now
		onLaptop := !s.live && p.Environment == config.Dev                                // which may lack some servers
		tolerated := system.Tolerated || onLaptop || !differs && s.Action != Create && !isDatabase
		switch {
		case system.Error != "" && s.submit && tolerated:
			s.Details = append(s.Details, unusable)
		case system.Error != "" && s.submit:
			s.Refused = unusable
		case system.NeedsSnapshot != "" && (jobfile.RunsSQL(s.File) || p.project.mirrored[s.job.Outputs[0].Dataset] != nil):
			s.request.Resnapshot = append(s.request.Resnapshot, system.Name)
			s.risks(fmt.Sprintf("a new snapshot replaces the rows that %q has read, because %s",
				system.Name, system.NeedsSnapshot))
			if system.Connector == postgres.Kind {
				s.Loses = append(s.Loses,
					fmt.Sprintf("the old replication slot of %q is dropped, unless you have named it", system.Name))
			}
		}
	}
	if s.request.Resnapshot == nil {
		return false, nil
	}
	s.Action, s.submit = Rebuild, true
	if !jobfile.RunsSQL(s.File) {
		p.describeOutputs(s, api.WayRebuild, "it gets a new snapshot")
	}
	return jobfile.RunsSQL(s.File), nil
}

// noteMirrors makes pending the mirrors that a job reads and that have yet to get the columns of their databases.
func (p *tablePlanner) noteMirrors(s *Step) error {
	for _, d := range inputsOf(s.job.Outputs) {
		m, awaited := p.project.mirrored[d].awaited(d)
		if !awaited {
			continue
		}
		t, err := p.facts.table(d)
		if err != nil && !errors.Is(err, api.NotFound) {
			return err
		}
		if !apply.HasColumns(t, m) {
			p.pending[d] = cmp.Or(p.pending[d], s)
		}
	}
	return nil
}

// keptSlots says what a removed job, which may be nil, leaves behind in PostgreSQL.
func keptSlots(j *api.Job) (details []string) {
	for _, op := range cmp.Or(j, new(api.Job)).Plan.Graph.Operators {
		if c := op.Connector; op.Kind == dataflow.KindSource && c.Kind == postgres.Kind && c.Options["tables"] != "" &&
			c.Options["growing"] == "" && c.Options["once"] != "true" {
			details = append(details, fmt.Sprintf("PostgreSQL retains its log for %s, so that the job can come back: "+
				"drop that replication slot if it will not", strings.ReplaceAll(c.Options["tables"], ",", ", ")))
		}
	}
	return slices.Compact(details)
}
