package web

import (
	"cmp"
	"net/http"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
)

func (s *server) stepOperations() []operation {
	return []operation{
		{name: "JobSteps", route: "GET /jobs/{id}/steps", role: token.Viewer, viewer: stepsFields.view,
			handler: plain(func(r *http.Request) (api.JobSteps, error) { return s.jobSteps(r, r.PathValue("id")) }),
			summary: "Get the steps of a job as its author wrote them, with their figures"},
		{name: "Trends", route: "GET /jobs/{id}/trends", role: token.Viewer, viewer: everything, handler: withQuery(s.trends),
			summary: "Get the figures of a job's pipeline over time"},
		{name: "FlameGraph", route: "POST /jobs/{id}/flame-graph", role: token.Operator, fails: []api.Code{api.Conflict}, handler: withOptionalBody(s.flameGraph),
			summary: "Get the call tree of a running job's CPU time"},
	}
}

// stepsFields is what a viewer gets of a job's steps. The handler hides the errors in trouble and in the sentences.
var stepsFields = fields{
	"unknown": masked,
	"steps": fields{
		"label":    location,
		"detail":   masked,
		"dataset":  datasetFields.filter,
		"subtasks": fields{}.showing("node", "watermark").filter,
	}.showing("name", "role", "kind", "operators", "keyed_operators", "watermark", "why").filter,
}.showing("at", "jobid", "pipeline", "language", "phase", "trouble", "edges")

func (s *server) jobSteps(r *http.Request, job string) (api.JobSteps, error) {
	hide := hideReason
	if seesData(caller(r)) {
		hide = nil
	}
	return s.cluster.Overview().Steps(r.Context(), job, hide)
}

func (s *server) trends(r *http.Request, p api.TrendParams) (api.Trends, error) {
	job, err := s.job(r)
	if err != nil {
		return api.Trends{}, err
	}
	return s.cluster.Trends().Of(&job, time.Duration(cmp.Or(p.Minutes, 60))*time.Minute), nil
}
