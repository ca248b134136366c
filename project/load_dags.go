package project

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/charset"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/schedule"
)

// readDAGs reads the files of DAGs. It comes before the jobs, some of which only tasks run.
func (l *loader) readDAGs() {
	for _, s := range l.files[dagFile] {
		scripts := map[string]source{}
		d, err := schedule.ParseIn(l.Config.Language, s.Path, s.text, func(name string) ([]byte, error) {
			script := source{File: name, Path: filepath.Join(filepath.Dir(s.Path), name)}
			err := script.read()
			content := script.text
			if err == nil {
				script.text, _ = charset.Decode(name, content) // ParseIn reports that
				scripts[name] = script
			}
			return content, err
		})
		if !l.failed(s, err) {
			l.addDAG(&DAG{source: s, Definition: *d, scripts: scripts})
		}
	}
	l.readAirflow()
}

func (l *loader) addDAG(d *DAG) {
	l.failed(d.source, l.functions.Attach(&d.Definition))
	var unknown []string
	d.Outputs, d.Checks, d.reads, unknown = lineage.OfDAG(&d.Definition)
	for _, text := range unknown {
		l.Warnings = append(l.Warnings, d.fault(nil, "%s", text))
	}
	for _, script := range d.scripts {
		l.used[script.Path] = true
	}
	for _, o := range d.Outputs {
		if _, known := l.tables[o.Dataset]; !known {
			l.tables[o.Dataset] = nil // it exists only once the DAG has run
		}
	}
	d.Jobs = map[string]*Job{}
	for _, t := range d.Definition.Tasks {
		if t.Job != nil {
			d.Jobs[t.Name] = l.taskJob(d, t)
		}
	}
	l.DAGs = append(l.DAGs, d)
}

// taskJob returns the job that a task runs, which is compiled later.
func (l *loader) taskJob(d *DAG, t schedule.Task) *Job {
	s := source{Path: filepath.Clean(t.Job.Pack)}
	if !filepath.IsAbs(s.Path) {
		s.Path = filepath.Join(filepath.Dir(d.Path), s.Path)
	}
	if j := l.byPath[s.Path]; j != nil {
		return j
	}
	s.File, _ = filepath.Rel(l.Config.Dir, s.Path) // it only names the job in messages
	info, err := os.Stat(s.Path)
	kind := goFolder
	if err == nil && !info.IsDir() {
		kind, err = classify(&s)
	}
	switch {
	case err != nil:
		l.report(d.fault([]string{t.Job.Pack}, "the job of the task %s cannot be read: %v", t.Name, err))
		return nil
	case kind != jobFile && kind != packFile && kind != goFolder:
		l.report(d.fault([]string{t.Job.Pack}, "%s is not a flow, an SQL job, a pack or the folder of a Go job", t.Job.Pack))
		return nil
	}
	l.byPath[s.Path] = &Job{source: s, inTask: true}
	l.files[kind] = append(l.files[kind], s) // it may be ignored, or outside the project
	return l.byPath[s.Path]
}

// finishDAGs gives the DAGs what the environment and their jobs contribute.
func (l *loader) finishDAGs() {
	for _, d := range l.DAGs {
		def := &d.Definition
		maps.Copy(def.Parameters, l.given(def.Parameters))
		def.Alerts.Failure = slices.DeleteFunc(slices.Clone(def.Alerts.Failure), l.isMuted)
		def.Alerts.Late = slices.DeleteFunc(slices.Clone(def.Alerts.Late), l.isMuted)
		d.Outputs, _, _, _ = lineage.Catalog(l.columnsOf).OfDAG(def) // now that the columns of its inputs are known
		l.checkStatements(d)
		for _, t := range def.Tasks {
			j := d.Jobs[t.Name]
			if j == nil {
				continue
			}
			params := maps.Clone(j.Params)
			maps.Copy(params, t.Job.Parameters)
			t.Job.Parameters = params
			for _, o := range j.Outputs {
				o.Task = t.Name
				d.Outputs = append(d.Outputs, o)
			}
		}
	}
}

// runParameters are those that every sql task has.
var runParameters = []string{"day", "start", "end", "run", "item"}

// checkStatements reports the parameters in a DAG's statements that would have no value.
func (l *loader) checkStatements(d *DAG) {
	def := &d.Definition
	for _, t := range def.Tasks {
		file, ok := t.SQLFile()
		if !ok {
			continue
		}
		known := slices.Concat(runParameters, slices.Sorted(maps.Keys(def.Parameters)))
		if after := def.Schedule.After; after != nil && after.Table != "" {
			known = append(known, "version", "version_before")
		}
		for variable := range t.Process.Env {
			if name, ok := strings.CutPrefix(variable, schedule.ParamPrefix); ok {
				known = append(known, name)
			}
		}
		statements, _ := syntax.ParseScript(def.Files[file], t.SQLDialect()) // lineage has warned of the others
		for _, s := range statements {
			syntax.Walk(s, func(n syntax.Node) bool {
				if p, ok := n.(*syntax.Param); ok && !slices.Contains(known, p.Name) {
					names := []string{":" + p.Name, "$" + p.Name}
					l.report(d.sourceWith(names).fault(names, "the parameter %s of the task %s has no value, because the DAG does not declare it under parameters%s", p.Name, t.Name, didYouMean(p.Name, known)))
				}
				return true
			})
		}
	}
}

// columnsOf returns the names of the columns of a table, or nil if they are not known.
func (l *loader) columnsOf(d api.Dataset) (names []string) {
	schema := l.declared[d].schema
	if t := l.tables[d]; schema == nil && t != nil {
		schema = t.Schema
	}
	for i := 0; schema != nil && i < len(schema.Fields); i++ {
		names = append(names, schema.Fields[i].Name)
	}
	return names
}

// sourceOf returns the file in which a DAG names a dataset.
func (d *DAG) sourceOf(dataset api.Dataset) source { return d.sourceWith(spellings(dataset)) }

// sourceWith returns the first of a DAG's files that has one of some names.
func (d *DAG) sourceWith(names []string) source {
	all := []source{d.source}
	for _, name := range slices.Sorted(maps.Keys(d.scripts)) {
		all = append(all, d.scripts[name])
	}
	for _, task := range slices.Sorted(maps.Keys(d.Jobs)) {
		all = append(all, d.Jobs[task].source)
	}
	for _, s := range all {
		if _, _, found := s.find(names); found {
			return s
		}
	}
	return d.source
}
