package web

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/python"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/sql/udf"
)

// A sqlProject is the project in which a statement runs. The zero value is none.
type sqlProject struct {
	api.ProjectSQL
	dir string // its folder, if this is its weir dev
}

// sqlProject returns the project of a name. Without a name it is that of weir dev, or the only one of the cluster.
func (s *server) sqlProject(ctx context.Context, name string) (sqlProject, error) {
	if p := s.Workspace.Project(); p != nil && (name == "" || name == p.Config.Name) {
		return sqlProject{p.SQL(), s.workspaceDir()}, nil
	}
	if name != "" {
		record, err := s.cluster.Projects().Get(ctx, name)
		return recorded(record), err
	}
	all, err := s.cluster.Projects().All(ctx)
	if len(all) != 1 {
		return sqlProject{}, err
	}
	return recorded(all[0]), nil
}

// recorded returns the project of a record, which may be nil.
func recorded(p *api.Project) sqlProject {
	if p == nil || p.SQL == nil {
		return sqlProject{}
	}
	return sqlProject{ProjectSQL: *p.SQL}
}

func (p sqlProject) language() schedule.Language {
	settings := dialect.Settings{NonANSI: p.NonANSI, Zone: p.TimeZone}
	return schedule.Language{Dialect: p.Dialect, Settings: settings, TimeTravel: p.TimeTravel}
}

// withParams returns the project's parameters, and over them those of a request.
func (p sqlProject) withParams(given map[string]string) map[string]string {
	all := map[string]string{}
	maps.Copy(all, p.Params)
	maps.Copy(all, given)
	return all
}

// complete fills in what a request leaves to its project.
func (p sqlProject) complete(in *api.SQLRequest) error {
	in.Dialect, in.TimeZone = cmp.Or(in.Dialect, p.Dialect), cmp.Or(in.TimeZone, p.TimeZone)
	in.Params = p.withParams(in.Params)
	if in.ANSI == nil {
		in.ANSI = new(!p.NonANSI || in.Dialect != "spark")
	}
	if !*in.ANSI && in.Dialect != "spark" {
		return api.Errorf(api.InvalidRequest, "only the dialect spark has a mode without ANSI: name it, or leave ansi out")
	}
	if _, err := dialect.ParseZone(cmp.Or(in.TimeZone, "UTC")); err != nil {
		return api.Wrap(api.InvalidRequest, err)
	}
	return nil
}

// functionsFor returns the functions of a project for a text. Calling Python is running code, so it has the
// conditions of a preview. The process of the query gets no Python function unless they hold.
func (s *server) functionsFor(r *http.Request, p sqlProject, text string, d syntax.Dialect) (python.Remote, error) {
	functions := python.Remote{SQL: p.Functions}
	routines, err := udf.ParseRoutines(p.Functions)
	if err != nil {
		return functions, api.Wrap(api.Internal, err)
	}
	calls := append(udf.Calls(text, d), udf.Calls(routines.NamedIn(text, d).Script(), syntax.Spark)...)
	i := slices.IndexFunc(calls, func(name string) bool { return slices.Contains(p.Python, name) })
	switch {
	case i < 0:
	case !caller(r).Role.Allows(token.Submitter):
		err = api.Errorf(api.Forbidden, "%s is a Python function, and running code needs the role submitter", calls[i])
	case p.dir == "" || s.JobManager != nil || s.cluster.RequiresSignatures():
		err = api.Errorf(api.Refused, "%s is a Python function, and this job manager runs no programs: "+
			"use weir sql in the project's folder, or the project's weir dev", calls[i])
	default:
		functions.Dir = p.dir
	}
	return functions, err
}

// projectOfJob returns the name of the project that a text belongs to, or "". Unless the request names one, it is the
// project that owns the job.
func (s *server) projectOfJob(ctx context.Context, in api.CompileRequest) (string, error) {
	if in.Project != "" || s.Workspace.Project() != nil {
		return in.Project, nil
	}
	all, err := s.cluster.Projects().All(ctx)
	name := jobfile.NameOf(in.File, []byte(in.Text))
	for _, p := range all {
		if slices.ContainsFunc(p.Resources, func(r api.Resource) bool { return r.Kind == api.JobResource && r.Name == name }) {
			return p.Name, nil
		}
	}
	return "", err
}

// inProject gives the options of a job what the record of its project has.
func (s *server) inProject(ctx context.Context, in api.CompileRequest, o jobfile.Options) (jobfile.Options, error) {
	name, err := s.projectOfJob(ctx, in)
	if name == "" {
		return o, err
	}
	p, err := s.sqlProject(ctx, name)
	if err != nil || p.dir != "" { // the options are those of the workspace already
		return o, err
	}
	o.Language, o.Params = p.language(), p.withParams(in.Params)
	o.Functions, err = python.Remote{SQL: p.Functions}.Open()
	return o, err
}
