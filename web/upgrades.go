package web

import (
	"net/http"

	"github.com/weirstream/weir/dataflow"
)

// trackUpgrade marks the job that a request changes, until done is called. A handover outlasts a client that leaves,
// and so does its handler.
func (s *server) trackUpgrade(r *http.Request) (done func()) {
	if i, err := s.job(r); err == nil { // otherwise the request fails
		s.upgrades.Store(r, i.ID)
	}
	return func() { s.upgrades.Delete(r) }
}

// upgradingJobs returns the jobs that are marked now.
func (s *server) upgradingJobs() map[dataflow.JobID]bool {
	jobs := map[dataflow.JobID]bool{}
	for _, id := range s.upgrades.Range {
		jobs[id.(dataflow.JobID)] = true
	}
	return jobs
}
