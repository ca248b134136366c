package connect

import (
	"cmp"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/internal/external"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

const tableNotFound = "TABLE_OR_VIEW_NOT_FOUND"

// parseDottedName reads a name such as a.`b c`. Its parts may be keywords.
func parseDottedName(text string) (name syntax.Name, err error) {
	tokens := syntax.Lex(text, syntax.Spark)
	for i := 0; i+1 < len(tokens) && tokens[i].IsName(); i += 2 {
		name = append(name, syntax.NewName(tokens[i].Text)...)
		if tokens[i+1].Kind == syntax.EndToken {
			return name, nil
		}
		if !tokens[i+1].Is(".") {
			break
		}
	}
	return nil, wire.Errorf(wire.ParseException, "PARSE_SYNTAX_ERROR",
		"%q is no name: put a part with special characters in backticks", text)
}

// parseTableName reads the name of a table, and leaves out the session's catalog.
func parseTableName(text string) (syntax.Name, error) {
	name, err := parseDottedName(text)
	if len(name) == 3 && syntax.IsSessionCatalog(name[0].Name) {
		name = name[1:]
	}
	return name, err
}

// nameText is the inverse of parseTableName.
func nameText(name syntax.Name) string { return syntax.Print(&syntax.Column{Name: name}, syntax.Spark) }

// tableNamed is parseTableName for a name that may be delta.`path`.
func (r *request) tableNamed(text string) (syntax.Name, error) {
	name, err := parseTableName(text)
	if err != nil {
		return nil, err
	}
	return r.locateName(name)
}

func (r *request) currentDatabase() string {
	if name := r.sql.Within(); name != "main" {
		return name
	}
	return catalog.Default
}

func (r *request) withDatabase(name syntax.Name) syntax.Name {
	if len(name) == 1 {
		return syntax.NewName(r.currentDatabase(), name[0].Name)
	}
	return name
}

func isDeltaPath(name syntax.Name) bool {
	return len(name) == 2 && strings.EqualFold(name[0].Name, "delta") && strings.Contains(name[1].Name, "/")
}

// locateName gives the path in format.`path` the meaning that it has for readers and writers.
func (r *request) locateName(name syntax.Name) (syntax.Name, error) {
	switch {
	case isDeltaPath(name):
		return r.tableAt(name[1].Name)
	case external.IsFileSource(name.Parts()):
		at, err := r.location(name[1].Name)
		return syntax.NewName(name[0].Name, at), err
	}
	return name, nil
}

// locatePaths is locateName for all paths of a statement, except for the LOCATION that createTable handles.
func (r *request) locatePaths(statement syntax.Statement) (_ syntax.Statement, err error) {
	name := func(name *syntax.Name) {
		if name != nil && err == nil {
			*name, err = r.locateName(*name)
		}
	}
	path := func(x syntax.Expr, options ...syntax.Property) {
		if l, _ := x.(*syntax.Literal); l != nil && err == nil {
			l.Value, err = r.location(l.Value)
		}
		for i, o := range options {
			if strings.EqualFold(o.Key, "path") && err == nil {
				options[i].Value, err = r.location(o.Value)
			}
		}
	}
	statement = syntax.Rewrite(statement, func(n syntax.Node) syntax.Node {
		switch n := n.(type) {
		case *syntax.TableName:
			name(&n.Name)
		case *syntax.TableFunc:
			if sqltext.NameKey(n.Call.Name) == "table_changes_by_path" && len(n.Call.Args) > 0 {
				path(n.Call.Args[0])
			}
		case *syntax.CreateTable:
			name(&n.Like)
		case *syntax.Clone:
			name(&n.Source)
			path(n.Target.Location)
		case *syntax.CopyInto:
			path(n.Path)
		case *syntax.InsertDirectory:
			path(n.Path, n.Options...)
		case *syntax.CreateFileView:
			path(nil, n.Options...)
		}
		return n
	})
	subject, _ := subjectOf(statement)
	name(subject)
	return statement, err
}

// subjectOf returns the table that a statement is about, or nil, and whether it outdates rows that were read from it.
func subjectOf(statement syntax.Statement) (table *syntax.Name, changes bool) {
	switch n := statement.(type) {
	case *syntax.Insert:
		return &n.Table, true
	case *syntax.Update:
		return &n.Table, true
	case *syntax.Delete:
		return &n.Table, true
	case *syntax.Merge:
		return &n.Table, true
	case *syntax.CopyInto:
		return &n.Table, true
	case *syntax.Truncate:
		return &n.Table, true
	case *syntax.Restore:
		return &n.Table, true
	case *syntax.AlterTable:
		return &n.Table, true
	case *syntax.CreateTable:
		return &n.Table, n.Replace
	case *syntax.Clone:
		return subjectOf(n.Target)
	case *syntax.Drop:
		return &n.Name, n.Kind == "TABLE"
	case *syntax.Refresh:
		return &n.Table, !n.Analyze
	case *syntax.Optimize:
		return &n.Table, false
	case *syntax.Reorg:
		return &n.Table, false
	case *syntax.Vacuum:
		return &n.Table, false
	case *syntax.Convert:
		return &n.Table, false
	case *syntax.GenerateManifest:
		return &n.Table, false
	case *syntax.Describe:
		return &n.Name, false
	case *syntax.Show:
		return &n.Name, false
	}
	return nil, false
}

// lookupTable returns the table or stored view of a name, or nil. It knows no temporary views.
func (r *request) lookupTable(name syntax.Name) (info *sql.TableInfo, err error) {
	r.resolver = nil
	err = r.withNewRights(func() (err error) {
		info, err = r.sql.TableInfo(r.ctx, name)
		return err
	})
	return info, err
}

func (r *request) existingTable(name syntax.Name) (*sql.TableInfo, error) {
	info, err := r.lookupTable(name)
	if info == nil {
		err = cmp.Or(err, wire.Analysisf(tableNotFound, "there is no table or view %s: SHOW TABLES lists them", name))
	}
	return info, err
}
