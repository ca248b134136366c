package lineage

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/syntax"
)

// fileFormats may stand before a path, as in parquet.`path`.
var fileFormats = []string{"csv", "json", "parquet", "text"}

const overwriteMode = "spark.sql.sources.partitionOverwriteMode"

// batchStatement follows the statements of Delta and of a Spark session.
func (s *session) batchStatement(statement syntax.Statement) {
	switch n := statement.(type) {
	case *syntax.Clone:
		mode := api.WriteAppend
		if n.Target.Replace {
			mode = api.WriteReplace
		}
		s.create(n.Target.Table, mode, s.read(n.Source))
	case *syntax.CopyInto:
		var files []api.Dataset
		if path, ok := n.Path.(*syntax.Literal); ok {
			files = append(files, named(FilesDataset, path.Value, ""))
		} else {
			s.cannotFollow("the path of its files is computed")
		}
		s.write(n.Table, api.WriteAppend, s.readDatasets(nil, files...).into(s.targetNames(n.Table)))
	case *syntax.InsertDirectory:
		columns := s.query(&syntax.Query{With: n.With, Body: n.Query})
		mode := api.WriteReplace
		if n.Append {
			mode = api.WriteAppend
		}
		if path, ok := n.Path.(*syntax.Literal); ok {
			s.writeDataset(named(FilesDataset, path.Value, ""), mode, columns)
		} else {
			s.cannotFollow("its folder is a parameter or an option")
		}
	case *syntax.Reorg:
		s.read(n.Table)
	case *syntax.GenerateManifest:
		s.read(n.Table)
	case *syntax.DeclareTable:
		s.declare(n)
	case *syntax.CreateFileView:
		for _, o := range n.Options {
			if strings.EqualFold(o.Key, "path") {
				s.keep(n.View, s.readDatasets(definedNames(n.Columns), named(FilesDataset, o.Value, "")))
			}
		}
	case *syntax.Cache:
		if n.Query != nil {
			s.keep(n.Table, s.query(n.Query))
		}
	case *syntax.CreateSQLFunction, *syntax.DeclareVariable, *syntax.SetVariables:
		syntax.Walk(n, func(n syntax.Node) bool {
			q, isQuery := n.(*syntax.Query)
			if isQuery {
				s.query(q)
			}
			return !isQuery
		})
		if len(s.inputs) > 0 {
			s.cannotFollow("the values of a function or a variable are not followed")
		}
	case *syntax.Set:
		if n.Option.Key == overwriteMode {
			s.dynamic = strings.EqualFold(n.Option.Value, "dynamic")
		}
	case *syntax.Reset:
		s.dynamic = s.dynamic && n.Key != "" && n.Key != overwriteMode
	case *syntax.UseCatalog, *syntax.Convert: // these move no rows
	default:
		s.cannotFollow(fmt.Sprintf("a %T has no place in a task", n))
	}
}

func (s *session) createView(n *syntax.CreateView) {
	columns := s.query(n.Query).renamed(syntax.Names(n.Columns))
	if n.Temporary {
		s.keep(n.View, columns)
	} else {
		s.create(n.View, api.WriteReplace, columns)
	}
}

// keep makes a temporary view of what the statement has read.
func (s *session) keep(name syntax.Name, columns relation) {
	s.temporary[TemporaryName(name)] = &temporary{columns: columns, inputs: s.takeInputs()}
}

// readChanges returns the columns of a table's change feed.
func (s *session) readChanges(call *syntax.Call, byPath bool) relation {
	var table syntax.Name
	if len(call.Args) > 0 {
		if text, ok := call.Args[0].(*syntax.Literal); ok && byPath {
			table = syntax.NewName("delta", text.Value)
		} else if ok {
			table = syntax.NewName(strings.Split(strings.ReplaceAll(text.Value, "`", ""), ".")...)
		}
	}
	if table == nil {
		s.cannotFollow("the table of table_changes is computed")
		return relation{{name: AnyColumn}}
	}
	return slices.Concat(s.read(table), relation{{name: "_change_type"}, {name: "_commit_version"}, {name: "_commit_timestamp"}})
}
