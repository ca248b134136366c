package status

import (
	"slices"

	"github.com/weirstream/weir/api"
)

// LakeOutage is the id of the outage of the lake. Any other is that of the checkpoint store.
const LakeOutage = "lake"

// AddOutages puts the problems of unavailable stores first in a project's status. Without the checkpoint store no job
// commits, and without the lake no table changes, so the datasets concerned are no longer shown as ok.
func AddOutages(s *api.ProjectStatus, outages []api.Problem) {
	in := &inspection{Project: &api.Project{Name: s.Project, Environment: s.Environment}}
	for n, outage := range outages {
		ofLake := outage.ID == LakeOutage
		outage.Help = "list" // it answers from memory, and says what each job waits for
		p := in.add(outage).Problem
		s.Problems = slices.Insert(s.Problems, n, p)
		for i, d := range s.Datasets {
			if d.State == api.DatasetOK && (ofLake && d.Dataset.Kind == api.TableDataset || !ofLake && d.Jobs != nil) {
				s.Datasets[i].State, s.Datasets[i].Because = api.DatasetStale, p.ID
			}
		}
	}
}
