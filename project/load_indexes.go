package project

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog/tablename"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/sql/index"
	"github.com/weirstream/weir/sql/streaming"
)

// A declaredIndex is a CREATE INDEX in a file of the project.
type declaredIndex struct {
	api.Index
	file string
}

// indexName identifies an index, and names its step.
func indexName(x api.Index) string { return tableName(x.Table) + "." + strings.ToLower(x.Name) }

// readIndexes finds those of the SQL jobs, and of the files that have nothing else.
func (l *loader) readIndexes() {
	for _, s := range l.files[jobFile] {
		if job, ok := l.byPath[s.Path].Definition.(*sqljob.Job); ok {
			indexScript{l, s, job.SQL}.addAll(job.Compiled.Indexes)
		}
	}
	for _, s := range l.files[strayFile] {
		if !jobfile.IsSQL(s.File) || l.used[s.Path] {
			continue
		}
		text := string(s.text)
		statements, mistakes := syntax.ParseScript(text, syntax.Spark)
		statements = streaming.Qualify(statements, syntax.Spark)
		var found []*syntax.CreateIndex
		for _, statement := range statements {
			if n, ok := statement.(*syntax.CreateIndex); ok {
				found = append(found, n)
			}
		}
		words := syntax.Lex(text, syntax.Spark)
		if len(found) < len(statements) || found == nil && !(words[0].Is("CREATE") && words[1].Is("INDEX")) {
			continue
		}
		l.used[s.Path] = true
		script := indexScript{l, s, text}
		for _, e := range mistakes {
			script.reportMistake(e)
		}
		script.addAll(found)
	}
}

// An indexScript is an SQL file that declares indexes.
type indexScript struct {
	*loader
	from source
	sql  string
}

func (l indexScript) reportMistake(e *syntax.Error) {
	e = e.In(l.sql)
	l.report(yamlfile.Fault{File: l.from.Path, Line: e.Line, Column: e.Column, Text: e.Message})
}

func (l indexScript) addAll(all []*syntax.CreateIndex) {
	for _, n := range all {
		if err := l.add(n); err != nil {
			l.reportMistake(&syntax.Error{Pos: n.From, Message: err.Error()})
		}
	}
}

func (l indexScript) add(n *syntax.CreateIndex) error {
	d := lineage.Table(n.Table.String())
	database, table, ok := tablename.Split(d.Name)
	if !ok {
		return fmt.Errorf("%s is not the name of a table of the lake: write DATABASE.TABLE", n.Table)
	}
	if !l.isKnown(d) {
		return errors.New(l.whyUnknown(d, nil))
	}
	schema := l.declared[d].schema
	if t := l.tables[d]; schema == nil && t != nil {
		schema = t.Schema
	}
	stored, err := index.Declared(n, database, table, schema)
	if err != nil {
		return err
	}
	x := api.Index{Table: d.Name, Name: stored.Name, Columns: stored.Columns, MaxLag: stored.MaxLag}
	x.Project = l.Config.Name
	if i := slices.IndexFunc(l.indexes, func(y declaredIndex) bool { return indexName(y.Index) == indexName(x) }); i >= 0 {
		return fmt.Errorf("%s also declares the index %s of %s: remove or rename one", l.indexes[i].file, x.Name, d)
	}
	l.indexes = append(l.indexes, declaredIndex{x, l.from.File})
	return nil
}
