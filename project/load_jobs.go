package project

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/streaming"
	"github.com/weirstream/weir/sql/udf"
	"github.com/weirstream/weir/taskmanager/pack"
)

// readJobs compiles all jobs. An SQL job needs the columns of the tables that it reads, so one that names a table
// which no compiled job writes waits until one does.
func (l *loader) readJobs() {
	var queue []*Job
	seen := map[string]bool{}
	for _, kind := range []fileKind{goFolder, packFile, jobFile} {
		for _, s := range l.files[kind] {
			if seen[s.Path] {
				continue
			}
			if seen[s.Path] = true; l.byPath[s.Path] == nil {
				l.byPath[s.Path] = &Job{source: s}
			}
			if j := l.byPath[s.Path]; kind == jobFile {
				queue = append(queue, j)
			} else if !l.failed(s, l.readPack(j, kind)) {
				l.addJob(j)
			}
		}
	}
	slices.SortStableFunc(queue, func(a, b *Job) int { return compareBools(jobfile.RunsSQL(a.File), jobfile.RunsSQL(b.File)) })
	for _, j := range queue {
		if jobfile.RunsSQL(j.File) {
			sqljob.Expect(l.options.Lake, string(j.text))
		}
	}
	// live.t stands for t only if nothing writes live.t, which is not known before all other jobs are compiled.
	stored := &keeper{loader: l}
	waiting := slices.Concat(slices.Collect(maps.Values(l.compileInOrder(queue, stored, false)))...)
	queue = slices.DeleteFunc(queue, func(j *Job) bool { return !slices.Contains(waiting, j) })
	l.reportWaiting(l.compileInOrder(queue, stored, true))
}

// compileInOrder compiles each job once its inputs are known, and returns the others by the table that they wait for.
// With shorten, a job may read a table under its name without LIVE or a catalog.
func (l *loader) compileInOrder(queue []*Job, stored *keeper, shorten bool) map[api.Dataset][]*Job {
	waiting := map[api.Dataset][]*Job{}
	ahead := &drafter{loader: l, drafts: map[*Job]*draft{}}
	for ; len(queue) > 0 && l.ctx.Err() == nil; queue = queue[1:] {
		j := queue[0]
		if l.linked == nil && jobfile.RunsSQL(j.File) { // the tables of the other jobs are known now
			l.linkPipelines()
		}
		compiled := ahead.take(queue)
		err := compiled.err
		if err == nil {
			j.attached = compiled.attached
			err = l.define(j, compiled.definition)
		}
		missing := slices.DeleteFunc(compiled.missing, func(d api.Dataset) bool {
			if l.hasShortName(d) {
				return shorten
			}
			return err == nil
		})
		if len(missing) == 0 {
			missing, err = stored.keepStored(j, compiled, err)
		}
		if len(missing) > 0 {
			waiting[missing[0]] = append(waiting[missing[0]], j)
			continue
		}
		outputs, unplanned := l.addUnplanned(j, err)
		if !unplanned && !l.failed(j.source, err) {
			outputs = l.addJob(j)
		}
		for _, written := range outputs {
			queue = append(queue, waiting[written]...)
			delete(waiting, written)
		}
	}
	return waiting
}

func compareBools(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

func (l *loader) define(j *Job, d jobfile.Definition) (err error) {
	j.Name, j.Definition, j.declared = d.Pipeline(), d, d.Parameters(nil)
	j.Params = l.given(j.declared)
	j.Outputs, err = lineage.OfJob(d, j.Params)
	return err
}

// readPack reads a pack, or builds that of a Go job.
func (l *loader) readPack(j *Job, kind fileKind) (err error) {
	open := func(params map[string]string) (m *pack.Manifest, err error) {
		j.Pack = j.Path
		if kind == goFolder && l.Config.Restored {
			j.Pack = filepath.Join(j.Path, storedPack)
		} else if kind == goFolder {
			if j.Pack, err = l.options.BuildGo(l.ctx, j.Path, params); err != nil {
				return nil, err
			}
		}
		return pack.Open(j.Pack)
	}
	m, err := open(nil)
	if err != nil {
		return err
	}
	if m.IsText() {
		return fmt.Errorf("this pack holds a flow or an SQL job: keep its source in the project, and delete the pack or list it under ignore in %s", config.FileName)
	}
	j.Name, j.declared = m.Name, m.Graph.Params
	if j.Params = l.given(j.declared); len(j.Params) > 0 { // they may name its topics and tables
		if m, err = open(j.Params); err != nil {
			return err
		}
	}
	j.sum, j.graph, j.Outputs = m.Sum, m.Graph, lineage.OfGraph(&m.Graph, l.connectors)
	return nil
}

// addJob notes a compiled job with its scheduled views, and returns the datasets that these write.
func (l *loader) addJob(j *Job) (written []api.Dataset) {
	for _, o := range j.Outputs {
		written = append(written, o.Dataset)
		if l.tables[o.Dataset] == nil {
			l.tables[o.Dataset] = tableOf(o)
		}
		if strings.Contains(o.Dataset.Name, mirrorMark) {
			l.mirrors = append(l.mirrors, o.Dataset.Name)
		}
	}
	l.addMirrors(j)
	runs := true
	if j.Definition != nil {
		l.Warnings = append(l.Warnings, j.Definition.Warnings()...)
	}
	if job, ok := j.Definition.(*sqljob.Job); ok {
		runs = len(job.Compiled.Plan.Nodes) > 0
		written = append(written, l.addViews(j, job)...)
	}
	if runs {
		l.jobs = append(l.jobs, j)
	}
	if runs && !j.inTask {
		l.Jobs = append(l.Jobs, j)
	}
	return written
}

// addViews notes the materialized views of an SQL job, and returns those that have a schedule.
func (l *loader) addViews(j *Job, job *sqljob.Job) (scheduled []api.Dataset) {
	for _, n := range job.Compiled.Plan.Nodes {
		if op, ok := n.Op.(plan.Materialize); ok {
			t := &streaming.LakeTable{Schema: new(column.Schema), View: true, AppendOnly: n.Mode != plan.Retract}
			for _, f := range n.Schema.Fields {
				t.Schema.Fields = append(t.Schema.Fields, column.Col(f.Name, f.Type))
			}
			l.tables[lineage.Table(op.Table)] = t
		}
	}
	refreshes, err := job.Refreshes(j.Name)
	l.failed(j.source, err)
	for _, r := range refreshes {
		r.DAG.Parameters = map[string]string{}
		l.addDAG(&DAG{source: j.source, Definition: r.DAG, refresh: true, declared: j.declared})
		scheduled = append(scheduled, lineage.Table(r.View))
	}
	return scheduled
}

// tableOf returns the table that an output creates, or nil if its columns are not known.
func tableOf(o api.Output) *streaming.LakeTable {
	if o.Columns == nil {
		return nil
	}
	t := &streaming.LakeTable{Schema: new(column.Schema)}
	for _, c := range o.Columns {
		kind, err := parseType(c.Type)
		if err != nil {
			return nil
		}
		t.Schema.Fields = append(t.Schema.Fields, column.Col(c.Name, kind))
	}
	return t
}

// A tableFinder gives an SQL job the tables of the lake as they will be once the project is applied.
type tableFinder struct {
	*loader
	missing []api.Dataset // that it was asked for, and that nothing is known to write

}

// Table implements streaming.Lake.
func (f *tableFinder) Table(name string) (*streaming.LakeTable, error) {
	d := lineage.Table(name)
	is := f.stateOf(d)
	switch declared := f.declared[d]; {
	case is.mirror != nil:
		return f.mirroredTable(d, is.mirror)
	case declared.schema != nil:
		return &streaming.LakeTable{Schema: declared.schema}, nil
	case is.unplanned != nil:
		return nil, f.unavailable(d)
	case is.planned != nil:
		return is.planned, nil
	case !is.written && !declared.external && !f.isOther(d):
		f.missing = append(f.missing, d)
		return nil, nil
	}
	t, err := f.options.Lake.Table(name)
	if t == nil && err == nil && slices.ContainsFunc(f.dbt.tables, func(r api.Resource) bool { return r.Name == d.String() }) {
		err = fmt.Errorf("%s does not exist yet, so its columns are not known: build it with dbt first", d)
	} else if t == nil && err == nil {
		key := "tables"
		if !is.written {
			key = "external"
		}
		err = fmt.Errorf("%s does not exist yet, so its columns are not known: declare them under %s in %s", d, key, config.FileName)
	}
	return t, err
}

// Function makes a tableFinder and knownTables a streaming.FunctionLake.
func (l *loader) Function(name string) (*udf.Routine, error) {
	return streaming.FunctionOf(l.options.Lake, name)
}

// reportWaiting says why some jobs could not be compiled: they wait for each other, or for a table that nothing writes.
// One that waits for a job with another mistake is left out.
func (l *loader) reportWaiting(waiting map[api.Dataset][]*Job) {
	if len(waiting) == 0 {
		return
	}
	needs, writers := map[*Job]api.Dataset{}, map[api.Dataset]*Job{}
	var stuck []*Job
	for _, d := range slices.SortedFunc(maps.Keys(waiting), api.Dataset.Compare) {
		for _, j := range waiting[d] {
			needs[j], stuck = d, append(stuck, j)
		}
	}
	for _, s := range l.files[jobFile] {
		if j := l.byPath[s.Path]; jobfile.RunsSQL(s.File) {
			for _, view := range l.viewsOf(j) {
				writers[view] = j
			}
		}
	}
	otherMistakes := len(l.faults) > 0
	for _, j := range stuck {
		switch d := needs[j]; {
		case writers[d] == j:
			l.report(j.fault(spellings(d), "%s is read by its own query, or by a view that it reads: remove that cycle", d))
		case writers[d] == nil && !otherMistakes && len(l.faults) < maxFaults:
			l.report(j.fault(spellings(d), "%s", l.whyUnknown(d, slices.Collect(maps.Keys(writers)))))
		}
	}
	_, cycle := sortAfter(stuck, func(j *Job) []*Job {
		if w := writers[needs[j]]; w != nil && w != j {
			return []*Job{w}
		}
		return nil
	})
	if cycle != nil {
		l.report(cycleOfJobs(cycle, func(reader, _ *Job) api.Dataset { return needs[reader] }))
	}
}

// viewsIn returns the materialized views that the statements of a file define, as far as they can be parsed.
func viewsIn(text []byte) (all []api.Dataset) {
	for _, dialect := range []syntax.Dialect{syntax.Spark, syntax.Flink} {
		statements, _ := syntax.ParseScript(string(text), dialect)
		for _, s := range streaming.Qualify(statements, dialect) {
			if view, ok := s.(*syntax.CreateMaterialized); ok {
				all = append(all, lineage.Table(view.View.String()))
			}
		}
	}
	return all
}
