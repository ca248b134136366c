package project

import (
	"cmp"
	"fmt"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/taskcheck"
	"github.com/weirstream/weir/schedule"
)

// checkTasks resolves the SQL of the DAGs against the project's tables.
func (l *loader) checkTasks() {
	var all []*schedule.DAG
	dags, writers := map[*schedule.DAG]*DAG{}, map[api.Dataset]int{}
	for _, d := range l.DAGs {
		all, dags[&d.Definition] = append(all, &d.Definition), d
	}
	if d := l.dbt.tasks; d != nil {
		all, dags[&d.Definition] = append(all, &d.Definition), d
	}
	for _, j := range l.jobs {
		for _, o := range j.Outputs {
			writers[o.Dataset]++
		}
	}
	table := func(d api.Dataset) *taskcheck.Table {
		switch declared, t := l.declared[d], l.tables[d]; {
		case t != nil && t.View:
			return &taskcheck.Table{Columns: t.Schema.Fields, Exact: true}
		case declared.schema != nil:
			return &taskcheck.Table{Columns: declared.schema.Fields, Exact: !declared.external}
		case t != nil && writers[d] == 1 && t.Schema.Index(lineage.AnyColumn) < 0:
			return &taskcheck.Table{Columns: t.Schema.Fields, Exact: !declared.external}
		}
		return nil
	}
	o := taskcheck.Options{Table: table, Functions: l.functions.Functions()}
	for _, f := range taskcheck.Check(all, o) {
		at := dags[f.DAG].locate(f)
		switch f.Level {
		case taskcheck.Mistake:
			at.Text = fmt.Sprintf("the task %s cannot run: %s", f.Task.Name, f.Message)
			l.report(at)
		case taskcheck.Doubt:
			at.Text = fmt.Sprintf("the task %s may fail: %s", f.Task.Name, f.Message)
			l.Warnings = append(l.Warnings, at)
		case taskcheck.Unchecked:
			at.Text = fmt.Sprintf("the task %s is not fully checked: %s", f.Task.Name, f.Message)
			l.Notes = append(l.Notes, at)
		}
	}
}

// locate returns the place of a finding, in the task's script or else in the DAG's file.
func (d *DAG) locate(f taskcheck.Finding) yamlfile.Fault {
	place := func(path, text string, pos int) yamlfile.Fault {
		at := (&syntax.Error{Pos: pos}).In(text)
		return yamlfile.Fault{File: path, Line: at.Line, Column: at.Column}
	}
	if d.Path == "" { // the tasks are dbt's
		return place(d.scripts[f.Task.Name].Path, f.Text, f.Pos)
	}
	root := new(yamlfile.Reader).Parse(d.text, "")
	task := valueOf(valueOf(root, "tasks"), f.Task.Name)
	n := cmp.Or(valueOf(task, "sql"), valueOf(valueOf(task, "expect"), "rules"))
	if n == nil {
		return d.fault([]string{f.Task.Name}, "")
	}
	if script, ok := d.scripts[n.Value]; ok {
		return place(script.Path, f.Text, f.Pos)
	}
	// YAML changes blanks and quotes, but not words. So the place is the same occurrence of its word.
	text, start := string(d.text), 0
	for range n.Line - 1 {
		start += strings.IndexByte(text[start:], '\n') + 1
	}
	for range n.Column - 1 {
		_, size := utf8.DecodeRuneInString(text[start:])
		start += size
	}
	word := syntax.Lex(f.Text[f.Pos:], f.Task.SQLDialect())[0].Text
	before := strings.Count(f.Text[:f.Pos], word)
	if parts := strings.SplitN(text[start:], word, before+2); word != "" && len(parts) == before+2 {
		start = len(text) - len(parts[before+1]) - len(word)
	}
	return place(d.Path, text, start)
}

// valueOf returns the value of a key in a mapping, or nil. The mapping may be nil.
func valueOf(mapping *yaml.Node, key string) *yaml.Node {
	for k, value := range yamlfile.Pairs(mapping) {
		if k.Value == key {
			return value
		}
	}
	return nil
}
