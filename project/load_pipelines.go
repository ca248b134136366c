package project

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/sql/pipeline"
)

// pipelines is what a loader knows of the files of Databricks pipelines.
type pipelines struct {
	linked    map[string]*pipeline.File // by path; nil before linkPipelines
	unplanned map[api.Dataset]*Job      // the views of the jobs that are Unplanned
	promised  map[api.Dataset]bool      // the tables of all SQL jobs, if isOther needs them
	python    translator
}

// linkPipelines gives the SQL jobs of a pipeline the statements that they need from its other files.
func (l *loader) linkPipelines() {
	l.linked, l.unplanned = map[string]*pipeline.File{}, map[api.Dataset]*Job{}
	l.python.translate()
	var files []*pipeline.File
	sources := map[*pipeline.File]source{}
	lenders := slices.DeleteFunc(slices.Clone(l.files[strayFile]), func(s source) bool { // they may have only views
		return !jobfile.IsSQL(s.File) || l.used[s.Path]
	})
	for _, s := range slices.Concat(l.files[jobFile], lenders) {
		if jobfile.RunsSQL(s.File) && (l.Config.Language.Dialect != "flink" || !jobfile.IsSQL(s.File)) {
			f := &pipeline.File{Name: s.File, Text: string(s.text)}
			f.OnlyLends = l.byPath[s.Path] == nil
			files, sources[f] = append(files, f), s
		}
	}
	pipeline.Link(files, l.Params, func(name string) bool {
		return l.isKnown(lineage.Table(name)) && !l.isOther(lineage.Table(name))
	})
	for f, s := range sources {
		if f.InPipeline && f.OnlyLends {
			l.used[s.Path] = true
		} else if f.InPipeline {
			l.linked[s.Path], l.byPath[s.Path].text = f, []byte(f.Text)
		}
	}
	l.promised = map[api.Dataset]bool{}
	for _, j := range l.byPath {
		if jobfile.RunsSQL(j.File) && (l.declared[lineage.Table(config.AllOthers)].external || l.dbt.sources != nil) {
			for _, d := range slices.AppendSeq(slices.Clip(l.viewsOf(j)), maps.Keys(insertedIn(j.text))) {
				l.promised[d] = true
			}
		}
	}
}

// locate moves the faults in statements that a job has from another file to that file.
func (l *loader) locate(lists ...yamlfile.Faults) {
	for _, faults := range lists {
		for i, fault := range faults {
			if f := l.linked[fault.File]; f != nil {
				name, line := f.Locate(fault.Line)
				faults[i].File, faults[i].Line = l.Config.Path(name), line
			}
			if l.python.of[faults[i].File] != nil && !jobfile.IsSQL(faults[i].File) { // the column is in its SQL
				faults[i].Column = 1
			}
		}
	}
}

// viewsOf returns the materialized views of an SQL job that may not compile.
func (l *loader) viewsOf(j *Job) (all []api.Dataset) {
	if l.linked[j.Path] == nil {
		return viewsIn(j.text)
	}
	for _, name := range l.linked[j.Path].Views {
		all = append(all, lineage.Table(name))
	}
	return all
}

func (p *pipelines) peersOf(j *Job) []string {
	if f := p.linked[j.Path]; f != nil {
		return f.Peers
	}
	return nil
}

// hasShortName reports whether the project has a table under the name that a pipeline means by live.t or catalog.db.t.
func (l *loader) hasShortName(d api.Dataset) bool {
	first, rest, _ := strings.Cut(d.Name, ".")
	if first != "live" && !strings.Contains(rest, ".") || strings.Contains(d.Name, "/") {
		return false
	}
	short := lineage.Table(rest)
	return l.isKnown(short) || slices.ContainsFunc(l.files[jobFile], func(s source) bool {
		return jobfile.RunsSQL(s.File) && slices.Contains(l.viewsOf(l.byPath[s.Path]), short)
	})
}

// addUnplanned notes a job that lacks only what this machine need not have, if the options allow that. It returns the
// job's views.
func (l *loader) addUnplanned(j *Job, err error) (written []api.Dataset, ok bool) {
	e, ok := errors.AsType[*sqljob.UnavailableError](err)
	if !ok || !l.options.AllowUnplanned || j.inTask || e.Parameters && l.Environment.Name != config.Dev {
		return nil, false
	}
	j.Name, j.Unplanned, written = sqljob.NameOf(j.Path, j.text), e.Faults, l.viewsOf(j)
	inserted := slices.SortedFunc(maps.Keys(insertedIn(j.text)), api.Dataset.Compare)
	written = append(written, slices.DeleteFunc(inserted, l.isKnown)...)
	l.locate(j.Unplanned)
	for _, d := range written {
		if _, taken := l.tables[d]; taken && l.unplanned[d] != j {
			l.report(j.fault(spellings(d), "%s has two writers: give one of them another table", d))
		}
		l.tables[d], l.unplanned[d] = nil, j
	}
	l.jobs = append(l.jobs, j)
	return written, true
}

func (l *loader) hasUnplanned() bool {
	return slices.ContainsFunc(l.jobs, func(j *Job) bool { return j.Unplanned != nil })
}

// unavailable returns the error of reading a view of an unplanned job.
func (p *pipelines) unavailable(d api.Dataset) error {
	message := fmt.Sprintf("the columns of %s are not known, because %s was not planned", d, p.unplanned[d].File)
	return &syntax.Error{Code: pipeline.Unavailable, Message: message}
}

// insertedIn returns the Delta tables that the statements of a file declare and write, as far as they can be parsed.
// Each has its name in the file.
func insertedIn(text []byte) map[api.Dataset]syntax.Name {
	all := map[api.Dataset]syntax.Name{}
	for _, dialect := range []syntax.Dialect{syntax.Spark, syntax.Flink} {
		statements, _ := syntax.ParseScript(string(text), dialect)
		for _, s := range statements {
			t, ok := s.(*syntax.DeclareTable)
			if !ok {
				continue
			}
			options := map[string]string{}
			for _, o := range t.Options {
				options[o.Key] = o.Value
			}
			written := t.Query != nil || slices.ContainsFunc(statements, func(s syntax.Statement) bool {
				insert, ok := s.(*syntax.Insert)
				return ok && strings.EqualFold(insert.Table.String(), t.Table.String())
			})
			if written && options["connector"] == "delta" {
				all[lineage.Table(options["table"])] = t.Table
			}
		}
	}
	return all
}
