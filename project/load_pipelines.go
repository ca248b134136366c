package project

import (
	"errors"
	"fmt"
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
}

// linkPipelines gives the SQL jobs of a pipeline the statements that they need from its other files.
func (l *loader) linkPipelines() {
	l.linked, l.unplanned = map[string]*pipeline.File{}, map[api.Dataset]*Job{}
	var files []*pipeline.File
	sources := map[*pipeline.File]source{}
	for _, s := range slices.Concat(l.files[jobFile], l.files[strayFile]) { // a stray file may have only views
		if jobfile.IsSQL(s.File) && (l.byPath[s.Path] != nil || !l.used[s.Path]) && l.Config.Language.Dialect != "flink" {
			f := &pipeline.File{Name: s.File, Text: string(s.text)}
			f.OnlyLends = l.byPath[s.Path] == nil
			files, sources[f] = append(files, f), s
		}
	}
	pipeline.Link(files, l.Params, func(name string) bool { return l.isKnown(lineage.Table(name)) })
	for f, s := range sources {
		if f.InPipeline && f.OnlyLends {
			l.used[s.Path] = true
		} else if f.InPipeline {
			l.linked[s.Path], l.byPath[s.Path].text = f, []byte(f.Text)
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
		return jobfile.IsSQL(s.File) && slices.Contains(l.viewsOf(l.byPath[s.Path]), short)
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
	written = append(written, slices.DeleteFunc(insertedIn(j.text), l.isKnown)...)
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
func insertedIn(text []byte) (all []api.Dataset) {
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
				all = append(all, lineage.Table(options["table"]))
			}
		}
	}
	return all
}
