package project

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog/tablename"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/sql/pipeline"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/streaming"
	"github.com/weirstream/weir/taskmanager/pack"
)

// A mirror is a table of the lake that a flow keeps equal to a table of a database.
type mirror struct {
	job    *Job
	source string                     // the table's name in the database
	ask    func() (api.System, error) // asks the database once; the answer is empty if there is no cluster to ask
	// columns are those of the database, once an SQL job was planned with them.
	columns *column.Schema
}

// addMirrors notes the tables that a job mirrors.
func (l *loader) addMirrors(j *Job) {
	if j.Definition == nil || jobfile.RunsSQL(j.File) {
		return
	}
	p, err := j.Definition.Plan(j.Params)
	if err != nil || len(p.Nodes) != 1 {
		return
	}
	if _, ok := p.Nodes[0].Op.(plan.Mirror); !ok {
		return
	}
	ask := sync.OnceValues(func() (api.System, error) { return l.askDatabase(j) })
	for _, o := range j.Outputs {
		l.mirrored[o.Dataset] = &mirror{job: j, source: o.Inputs[0].Dataset.Name, ask: ask}
	}
}

// askDatabase lets the cluster ask the database of a mirror, because only the cluster has its password.
func (l *loader) askDatabase(j *Job) (source api.System, err error) {
	if l.options.Cluster == nil {
		return source, nil
	}
	cluster, err := l.options.Cluster(l.ctx)
	if err != nil {
		return source, err
	}
	dir, err := os.MkdirTemp("", "weir-*")
	if err != nil {
		return source, err
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "job"+pack.Suffix)
	if err := jobfile.Pack(j.Definition, path, l.options.KeyFile); err != nil {
		return source, err
	}
	var answer api.Systems
	err = cluster.AcrossLeaders(l.ctx, func() error {
		file, err := os.Open(path)
		if err != nil {
			return err
		}
		defer file.Close()
		up, err := cluster.UploadPack(l.ctx, file)
		if err == nil {
			answer, err = cluster.CheckSystems(l.ctx, api.JobRequest{Pack: up.Pack, Params: j.Params, Settings: l.Settings})
		}
		return err
	})
	if err != nil || len(answer.Systems) == 0 || answer.Systems[0].Tolerated {
		return source, err
	}
	if source = answer.Systems[0]; source.Error != "" && source.Tables == nil {
		return source, errors.New(source.Error)
	}
	return source, nil
}

// mirroredTable returns a mirror as SQL jobs see it. A declaration chooses among the columns of the database. Without
// the database, the declaration or else the table in the lake has the columns.
func (l *loader) mirroredTable(d api.Dataset, m *mirror) (*streaming.LakeTable, error) {
	declared := l.declared[d].schema
	answer, err := m.ask()
	if err != nil && declared == nil {
		return nil, fmt.Errorf("%s takes its columns from the database of %s, which cannot be asked: %w", d, m.job.File, err)
	}
	var live api.Output
	for _, c := range answer.Tables[m.source] {
		live.Columns = append(live.Columns, api.ColumnLineage{Name: c.Name, Type: c.Type})
	}
	t := tableOf(live)
	if t != nil {
		m.columns = t.Schema
	}
	if declared != nil {
		chosen := column.NewSchema(slices.Clone(declared.Fields)...)
		for i, f := range chosen.Fields {
			if t != nil && t.Schema.Index(f.Name) >= 0 {
				chosen.Fields[i].Type = t.Schema.Fields[t.Schema.Index(f.Name)].Type
			}
		}
		return &streaming.LakeTable{Schema: chosen}, nil
	}
	if t == nil {
		t, err = l.options.Lake.Table(d.Name)
	}
	switch {
	case t != nil || err != nil:
		return t, err
	case answer.Tables != nil:
		return nil, fmt.Errorf("the database of %s has no table %s: create it, or correct the name", m.job.File, m.source)
	}
	return nil, &syntax.Error{Code: pipeline.Unavailable, Message: fmt.Sprintf("%s takes its columns from a database, "+
		"which weir apply asks: to check and test its readers without that, declare them under tables in %s",
		d, config.FileName)}
}

// awaited returns the columns that the table of a mirror, which may be nil, must get before its readers start.
func (m *mirror) awaited(d api.Dataset) (w api.Mirror, ok bool) {
	if _, _, named := tablename.Split(d.Name); m == nil || m.columns == nil || m.job.inTask || !named {
		return w, false
	}
	w = api.Mirror{Table: d.Name, Job: m.job.Name}
	for _, f := range m.columns.Fields {
		w.Columns = append(w.Columns, api.Column{Name: f.Name, Type: f.Type.String()})
	}
	return w, true
}
