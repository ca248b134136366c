package source

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/project"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/schedule"
)

// A Loaded is the project around the files that a command names.
type Loaded struct {
	*project.Project // with mistakes, it has the jobs that could be compiled
	Mistakes         flow.Faults
}

// Around loads the project that a file or a folder is in. It returns nil if it is in none.
func (r ProjectReader) Around(ctx context.Context, path string) (l *Loaded, remove func(), err error) {
	if info, err := os.Stat(path); err != nil {
		return nil, func() {}, nil // the command says so
	} else if !info.IsDir() {
		path = filepath.Dir(path)
	}
	c, err := config.Find(path)
	if c == nil {
		return nil, func() {}, err
	}
	p, remove, err := r.Load(ctx, c)
	if mistakes, ok := errors.AsType[flow.Faults](err); ok && p != nil {
		return &Loaded{p, mistakes}, remove, nil
	}
	return &Loaded{Project: p}, remove, err
}

// Job returns the project's job in a file or a folder, or nil if the project does not have it. l may be nil.
func (l *Loaded) Job(path string) (*project.Job, error) {
	if l == nil {
		return nil, nil
	}
	j := l.JobAt(path)
	if j == nil || j.Name != "" {
		return j, nil
	}
	own := slices.DeleteFunc(slices.Clone(l.Mistakes), func(f flow.Fault) bool { return f.File != j.Path })
	if len(own) > 0 {
		return nil, own
	}
	return nil, l.Mistakes // it waits for a table of a file with a mistake
}

// DAG returns the project's DAG of a name, or nil. l may be nil.
func (l *Loaded) DAG(name string) *project.DAG {
	for i := 0; l != nil && i < len(l.DAGs); i++ {
		if l.DAGs[i].Definition.Name == name {
			return l.DAGs[i]
		}
	}
	return nil
}

// AirflowDAGs returns the project's DAGs in an Airflow file. l may be nil.
func (l *Loaded) AirflowDAGs(path string) []schedule.DAG {
	if l == nil || filepath.Ext(path) != ".py" {
		return nil
	}
	return l.DAGsAt(path)
}

// Configure gives the request for a job what its project says.
func (l *Loaded) Configure(path string, req *api.JobRequest) {
	if j, _ := l.Job(path); j != nil { // a project with mistakes is not deployed from
		own := l.Request(j)
		req.Params, req.Settings = own.Params, own.Settings
		if req.Parallelism == 0 && req.Options.Autoscale == nil {
			req.Parallelism, req.Options.Autoscale = own.Parallelism, own.Options.Autoscale
		}
		req.Options.Checkpoint.Interval = cmp.Or(req.Options.Checkpoint.Interval, own.Options.Checkpoint.Interval)
	}
}
