package web

import (
	"net/http"
	"strconv"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/node/access"
)

// What a viewer gets of a deployment.
var (
	outputVersionFields = fields{"sql": masked}.showing("columns")
	outputChangeFields  = fields{
		"name": location, "why": masked, "loses": masked, "rewrites": masked,
		"before": outputVersionFields.filter, "after": outputVersionFields.filter,
	}.showing("way")

	deploymentStepFields = fields{
		"name": location, "details": masked, "loses": masked, "error": masked, "datasets": outputChangeFields.filter,
	}.showing("action", "kind", "file", "state")

	reportFields = fields{
		"steps": deploymentStepFields.filter, "left_out": location, "warnings": masked,
	}.showing("cost", "awaits")
)

func (s *server) deploymentOperations() []operation {
	return []operation{
		{name: "Deployments", route: "GET /projects/{project}/deployments", role: token.Viewer, viewer: everything,
			handler: plain(s.listDeployments), summary: "List the applies of a project with their progress, newest first"},
		{name: "Deployment", route: "GET /projects/{project}/deployments/{revision}", role: token.Viewer,
			viewer:  fields{"report": reportFields.filter}.showing("first", "last", "state").view,
			handler: plain(s.deployment), summary: "Get the plan of an apply, with the state of each step"},
		{name: "ReportDeployment", route: "PUT /projects/{project}/deployments/{revision}", role: token.Submitter,
			maxBytes: maxProjectBytes, wholeBody: true, handler: withBody(s.reportDeployment),
			summary: "Store the plan and the progress of an apply that the caller has begun"},
	}
}

func revisionOf(r *http.Request) (int64, error) {
	revision, err := strconv.ParseInt(r.PathValue("revision"), 10, 64)
	if err != nil {
		return 0, api.Errorf(api.NotFound, "%.40q is not a revision: weir status --history lists their numbers",
			r.PathValue("revision"))
	}
	return revision, nil
}

func (s *server) listDeployments(r *http.Request) (api.Deployments, error) {
	all, err := s.cluster.Projects().Deployments.List(r.Context(), r.PathValue("project"))
	return api.Deployments{Deployments: all}, err
}

func (s *server) deployment(r *http.Request) (api.Deployment, error) {
	revision, err := revisionOf(r)
	if err != nil {
		return api.Deployment{}, err
	}
	d, err := s.cluster.Projects().Deployments.Get(r.Context(), r.PathValue("project"), revision)
	if err != nil || d.Report == nil || d.First.By == s.person(r).Name {
		return d, err
	}
	// The error of a step may quote that of any other job, and the plan for a table may describe its rows.
	may := quotesFor(s.cluster, r)
	return d, hideUngranted(d.Report.Steps, deploymentStepFields, func(step *api.DeploymentStep) error {
		if step.Error == "" && step.Kind != api.TableResource {
			return nil
		}
		return may(access.AnyResource, "")
	})
}

func (s *server) reportDeployment(r *http.Request, report api.DeploymentReport) (empty, error) {
	revision, err := revisionOf(r)
	if err != nil {
		return empty{}, err
	}
	deployments := &s.cluster.Projects().Deployments
	return empty{}, deployments.Report(r.Context(), r.PathValue("project"), revision, s.person(r).Name, report)
}
