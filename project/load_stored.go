package project

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/sqljob"
)

// A job whose author has changed nothing goes on as the cluster has stored it. The compiler may refuse its file by now,
// or give its tables other types. Neither may stop an apply or reach the readers of those tables, so the stored job then
// takes the place of the compiled one.

// A keeper finds such jobs for a loader.
type keeper struct {
	*loader
	applied *api.Project // the cluster's record, once it was asked for; empty if there is none
}

// keepStored gives a job its stored definition if it needs that. refusal is the error of compiling it, and the error
// that remains is returned. missing has the inputs of the stored job that are not known yet.
func (l *keeper) keepStored(j *Job, d *draft, refusal error) (missing []api.Dataset, _ error) {
	faults, refused := errors.AsType[yamlfile.Faults](refusal)
	was, applied := l.appliedJob(j)
	if !applied || !refused && (refusal != nil || sameColumns(was.Outputs, j.Outputs)) {
		return nil, refusal
	}
	compiled := j.Definition
	if refused {
		compiled = nil
	}
	kept := *j
	stored := jobfile.Unchanged(l.ctx, l.storedJob(was.Name, j.Path), compiled, j.Path, j.text, d.from)
	if stored == nil || l.define(&kept, stored) != nil || kept.Name != was.Name ||
		!refused && sameColumns(kept.Outputs, j.Outputs) {
		return nil, refusal
	}
	tables := &tableFinder{loader: l.loader}
	if job, ok := stored.(*sqljob.Job); ok && refused && !tables.fit(job) || tables.missing != nil {
		return tables.missing, refusal
	}
	*j = kept
	j.attached = d.attached
	for _, f := range faults {
		f.Text = "the job goes on as it is, and its next edit must correct this: " + f.Text
		l.Warnings = append(l.Warnings, f)
	}
	return nil, nil
}

// appliedJob returns what the project's record says of the job in a file, if that has had the present language.
func (l *keeper) appliedJob(j *Job) (_ api.Resource, ok bool) {
	if l.applied == nil {
		l.applied = new(api.Project)
		if l.options.Cluster != nil { // planning reports a cluster that does not answer
			if cluster, err := l.options.Cluster(l.ctx); err == nil {
				_ = cluster.AcrossLeaders(l.ctx, func() (err error) {
					*l.applied, err = cluster.Project(l.ctx, l.Config.Name)
					return err
				})
			}
		}
	}
	i := slices.IndexFunc(l.applied.Resources, func(r api.Resource) bool {
		return r.Kind == api.JobResource && r.File == j.File && r.Alias == ""
	})
	if i < 0 || j.inTask || changesOfSQL(l.applied.SQL, new(l.SQL())) != nil {
		return api.Resource{}, false
	}
	return l.applied.Resources[i], true
}

// storedJob returns the cluster's job of a name, or nil if it has none with the project's values of its parameters.
func (l *keeper) storedJob(name, path string) jobfile.Definition {
	cluster, err := l.options.Cluster(l.ctx)
	if err != nil {
		return nil
	}
	var running api.Job
	var stored api.FlowText
	err = cluster.AcrossLeaders(l.ctx, func() (err error) {
		if running, err = cluster.Job(api.WithCredentials(l.ctx), name); err == nil {
			stored, err = cluster.Flow(l.ctx, string(running.ID))
		}
		return err
	})
	if err != nil {
		return nil
	}
	d, err := jobfile.Open(l.connectors, path, stored.Text)
	if err != nil || !maps.Equal(d.Given(running.Params), d.Given(l.Params)) {
		return nil
	}
	return d
}

// fit reports whether the project leaves the tables that a stored job reads as they are. Otherwise that change may be
// why its file is refused.
func (f *tableFinder) fit(job *sqljob.Job) bool {
	for _, r := range job.TableReads() {
		t, _ := f.Table(r.Table)
		if t == nil { // the job declares its columns
			continue
		}
		if r.LostColumn(api.InputChange{Columns: columnTypes(t.Schema)}, nil) != "" {
			return false
		}
		now, _ := f.options.Lake.Table(r.Table)
		isNew := func(c column.Field) bool { return now.Schema.Index(c.Name) < 0 }
		if now != nil && (slices.ContainsFunc(t.Schema.Fields, isNew) || t.View && now.AppendOnly && !t.AppendOnly) {
			return false
		}
	}
	return true
}

// sameColumns reports whether two versions of a job give the columns that both write the same types.
func sameColumns(a, b []api.Output) bool {
	types := map[api.Dataset]map[string]string{}
	for _, o := range a {
		types[o.Dataset] = map[string]string{}
		for _, c := range o.Columns {
			types[o.Dataset][strings.ToLower(c.Name)] = c.Type
		}
	}
	for _, o := range b {
		for _, c := range o.Columns {
			if was, ok := types[o.Dataset][strings.ToLower(c.Name)]; ok && was != c.Type {
				return false
			}
		}
	}
	return true
}
