package web

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/project/rebuild/drive"
)

// maxRebuildDatasets is how many datasets one request may name.
const maxRebuildDatasets = 1000

func (s *server) rebuildDatasets(r *http.Request, req api.RebuildDatasetsRequest) (out api.RebuildPlan, err error) {
	if n := len(req.Datasets); n == 0 || n > maxRebuildDatasets {
		return out, api.Errorf(api.InvalidRequest, "a rebuild names %d datasets: want 1 to %d", n, maxRebuildDatasets)
	}
	note(r, "datasets", strings.Join(req.Datasets, " "))
	noteDryRun(r, req.DryRun)
	driver := drive.New(s.clientOf(r), builtin.Connectors())
	driver.LoseHistory = req.LoseHistory
	target, err := driver.Find(r.Context(), req.Datasets)
	if err != nil {
		return out, refusal(err)
	}
	project := target.Project.Name
	busy := api.Errorf(api.Conflict, "a rebuild of the project %s is running: wait until weir status no longer shows it", project)
	if _, driven := s.rebuilding.Load(project); driven {
		return out, busy
	}
	plan, err := driver.Plan(r.Context(), target)
	if err != nil {
		return out, refusal(err)
	}
	out = api.RebuildPlan{Project: project, Description: plan.Description(), Tables: plan.Tables()}
	if req.DryRun {
		return out, nil
	}
	if _, driven := s.rebuilding.LoadOrStore(project, true); driven {
		return out, busy
	}
	if err := driver.Begin(context.WithoutCancel(r.Context()), plan); err != nil { // a client that leaves must not leave steps that nobody drives
		s.rebuilding.Delete(project)
		return out, err
	}
	go s.finishRebuild(driver, plan)
	return out, nil
}

// finishRebuild drives a plan for as long as this job manager leads. It records a failure with its own rights, because
// the caller's may have ended.
func (s *server) finishRebuild(driver drive.Driver, plan *drive.Plan) {
	defer s.rebuilding.Delete(plan.Project)
	err := s.jobs.WhileLeading(context.Background(), func(ctx context.Context) error {
		failure := driver.Finish(ctx, plan)
		if failure == nil || ctx.Err() != nil {
			return failure
		}
		_, err := s.cluster.Projects().Put(ctx, plan.Failed(failure)) // a conflict means that a command has taken over
		return errors.Join(failure, err)
	})
	if err != nil {
		s.cluster.Log().Warn("a rebuild has not finished", "project", plan.Project, "err", err)
	}
}

// clientOf returns a client of this API that acts as the sender of a request. Their token is checked at each call.
func (s *server) clientOf(r *http.Request) *api.Client {
	from := r.RemoteAddr
	return Client(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.RemoteAddr = from
		s.routes.ServeHTTP(w, r)
	})).WithToken(tokenOf(r))
}

// refusal gives the code refused to the error of a plan, unless the cluster has failed or the caller lacks a right.
func refusal(err error) error {
	for _, code := range []api.Code{api.Unavailable, api.Internal, api.Unauthenticated, api.Forbidden} {
		if errors.Is(err, code) {
			return api.Wrap(code, err)
		}
	}
	return api.Wrap(api.Refused, err)
}
