package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/project"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/schedule"
)

// A loaded is the project around the files that a command names.
type loaded struct {
	*project.Project // with mistakes, it has the jobs that could be compiled
	mistakes         flow.Faults
}

// around loads the project that a file or a folder is in. It returns nil if it is in none.
func (r projectReader) around(ctx context.Context, path string) (l *loaded, remove func(), err error) {
	if info, err := os.Stat(path); err != nil {
		return nil, func() {}, nil // the command says so
	} else if !info.IsDir() {
		path = filepath.Dir(path)
	}
	c, err := config.Find(path)
	if c == nil {
		return nil, func() {}, err
	}
	p, remove, err := r.load(ctx, c)
	if mistakes, ok := errors.AsType[flow.Faults](err); ok && p != nil {
		return &loaded{p, mistakes}, remove, nil
	}
	return &loaded{Project: p}, remove, err
}

// job returns the project's job in a file or a folder, or nil if the project does not have it. l may be nil.
func (l *loaded) job(path string) (*project.Job, error) {
	if l == nil {
		return nil, nil
	}
	j := l.JobAt(path)
	if j == nil || j.Name != "" {
		return j, nil
	}
	own := slices.DeleteFunc(slices.Clone(l.mistakes), func(f flow.Fault) bool { return f.File != j.Path })
	if len(own) > 0 {
		return nil, own
	}
	return nil, l.mistakes // it waits for a table of a file with a mistake
}

// dag returns the project's DAG of a name, or nil. l may be nil.
func (l *loaded) dag(name string) *project.DAG {
	for i := 0; l != nil && i < len(l.DAGs); i++ {
		if l.DAGs[i].Definition.Name == name {
			return l.DAGs[i]
		}
	}
	return nil
}

// airflowDAGs returns the project's DAGs in an Airflow file. l may be nil.
func (l *loaded) airflowDAGs(path string) []schedule.DAG {
	if l == nil || filepath.Ext(path) != ".py" {
		return nil
	}
	return l.DAGsAt(path)
}

// enterProject lets the examiner read files as their project does. For a folder of a project, and for no argument within
// one, it returns the files of the jobs and DAGs there. done must be called, unless there is an error.
func (x *examiner) enterProject() (files []string, whole bool, done func(), err error) {
	at, stderr := append(slices.Clone(x.named), ".")[0], x.cmd.ErrOrStderr()
	reader := projectReader{env: target.Find(x.cmd, ".").Env, params: x.params, lake: x.jobs.lake, secrets: target.Find(x.cmd, ".").SecretsDir(), stderr: stderr}
	if dir, found := config.Locate(at); found {
		reader.lake = target.Find(x.cmd, dir).RevealedLake
	}
	l, done, err := reader.around(x.cmd.Context(), at)
	switch {
	case err != nil:
		return nil, false, nil, err
	case l == nil && len(x.named) == 0:
		return nil, false, nil, fmt.Errorf("weir %s: name flows, SQL jobs or a folder that contains them, or run it in a project", x.cmd.Name())
	case l == nil:
		return nil, false, done, nil
	}
	x.jobs.project, x.jobs.params = l, l.Params
	if info, err := os.Stat(at); err != nil || !info.IsDir() || len(x.named) > 1 || l.JobAt(at) != nil {
		return nil, false, done, nil
	}
	if l.mistakes != nil {
		done()
		return nil, true, nil, l.mistakes
	}
	if len(x.named) == 0 {
		at = l.Config.Dir
	}
	return l.FilesBelow(at), true, done, nil
}

// findInProject is examiner.find that knows projects.
func (x *examiner) findInProject() (found search, done func(), err error) {
	files, whole, done, err := x.enterProject()
	if err != nil || whole {
		return search{files: files, isProject: true}, done, err
	}
	if found, err = x.find(); err != nil {
		done()
	}
	return found, done, err
}

// deployFrom prepares the client to send a single file of a project to a cluster, with the values of the environment.
// It does nothing for a file outside of projects. done must be called, unless there is an error.
func (c *client) deployFrom(ctx context.Context, path string, params map[string]string) (done func(), err error) {
	if c.loaded = nil; config.IsProject(path) {
		return nil, fmt.Errorf("%s is a project: deploy it with weir apply %[1]s", path)
	}
	l, done, err := projectReader{env: c.env, params: params, lake: c.compiler(io.Discard).lake, secrets: c.secrets, secretFile: c.keys.Secret, stderr: io.Discard}.around(ctx, path)
	if err != nil || l == nil || !l.Has(path) {
		return done, err
	}
	if err = c.reach(ctx); err == nil && l.Environment.Name == config.Dev {
		var all api.Projects
		if all, err = c.api.Projects(ctx); err == nil && !all.Development {
			err = fmt.Errorf("%s belongs to a project, and the cluster at %s is not one of weir dev: name its environment with --env", path, c.api.Address())
		}
	}
	if err == nil && l.mistakes != nil {
		err = l.mistakes
	}
	if err != nil {
		done()
		return nil, orTooOld(err)
	}
	c.loaded = l
	return done, nil
}

// configure gives the request for a job what its project says.
func (l *loaded) configure(path string, req *api.JobRequest) {
	if j, _ := l.job(path); j != nil { // a project with mistakes is not deployed from
		own := l.Request(j)
		req.Params, req.Settings = own.Params, own.Settings
		req.Parallelism = cmp.Or(req.Parallelism, own.Parallelism)
		req.Options.Checkpoint.Interval = cmp.Or(req.Options.Checkpoint.Interval, own.Options.Checkpoint.Interval)
	}
}
