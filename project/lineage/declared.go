package lineage

import (
	"cmp"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/streaming"
	"github.com/weirstream/weir/sql/udf"
)

// typeName returns a declared type as package column writes it, or "" if it has none for it.
func typeName(t *syntax.Type) string {
	if t == nil {
		return ""
	}
	own, err := expr.TypeOf(t)
	if err != nil {
		return ""
	}
	return own.String()
}

// declare follows CREATE TABLE .. WITH ('connector' = ..), for the connectors that batch queries read.
func (s *session) declare(n *syntax.DeclareTable) {
	whole := *n
	if n.Like != nil && s.temporary[TemporaryName(n.Like)] != nil {
		if like := s.temporary[TemporaryName(n.Like)].declared; like != nil {
			whole.Columns, whole.Options = slices.Concat(like.Columns, n.Columns), slices.Concat(like.Options, n.Options)
		}
	}
	options := map[string]string{}
	for _, o := range whole.Options {
		options[o.Key] = o.Value
	}
	var datasets []api.Dataset
	switch connector := options["connector"]; connector {
	case "kafka", "upsert-kafka":
		for _, topic := range strings.FieldsFunc(options["topic"], func(c rune) bool { return c == ';' || c == ',' || c == ' ' }) {
			datasets = append(datasets, named(api.TopicDataset, topic, options["connection"]))
		}
		if pattern := cmp.Or(options["topic-pattern"], options["topic_pattern"]); pattern != "" {
			datasets = append(datasets, named(PatternDataset, pattern, options["connection"]))
		}
	case "files", "filesystem":
		datasets = append(datasets, named(FilesDataset, options["path"], ""))
	case "delta":
		datasets = append(datasets, Table(cmp.Or(options["table"], options["table-path"], options["path"])))
	case "": // another table adds the connector with LIKE
	default:
		s.cannotFollow("a batch query cannot read the connector " + connector)
	}
	t := &temporary{declared: &whole, inputs: inputsOf(false, datasets...)}
	for _, def := range whole.Columns {
		t.columns = append(t.columns, field{name: def.Name.Name, from: columnOf(def.Name.Name, datasets...)})
	}
	stored := slices.Clone(t.columns)
	for i, def := range whole.Columns {
		if def.Computed != nil {
			t.columns[i].from = s.valueOver(def.Computed, stored)
		}
	}
	s.temporary[TemporaryName(n.Table)] = t
}

// refresh follows the definition of a view with a schedule, which is a script that ends with that view.
func (s *session) refresh(n *syntax.RefreshView) {
	if n.Definition == nil { // the view's own job or DAG is its writer
		s.read(n.View)
		return
	}
	statements, mistakes := syntax.ParseScript(n.Definition.Value, syntax.Spark)
	if slices.ContainsFunc(statements, setsFlink) {
		statements, mistakes = syntax.ParseScript(n.Definition.Value, syntax.Flink)
	}
	if mistakes != nil {
		s.cannotParse(mistakes[0])
	}
	outer, database, routines := s.temporary, s.database, s.routines
	defer func() { s.temporary, s.database, s.routines = outer, database, routines }()
	s.temporary, s.database, s.routines = map[string]*temporary{}, "", udf.Routines{}
	for i, statement := range statements {
		switch d := statement.(type) {
		case *syntax.CreateFunction:
		case *syntax.Set, *syntax.CreateSQLFunction:
			if name, r, err := streaming.DeclaredRoutine(d); err != nil {
				s.cannotParse(err)
			} else if r != nil {
				s.routines[name] = r
			}
		case *syntax.DeclareTable:
			s.declare(d)
		case *syntax.CreateTable:
			s.declare(&syntax.DeclareTable{Table: d.Table, Like: d.Like})
		case *syntax.CreateView:
			columns := s.query(d.Query).renamed(syntax.Names(d.Columns))
			s.temporary[TemporaryName(d.View)] = &temporary{columns: columns, inputs: s.takeInputs()}
		case *syntax.CreateMaterialized:
			if i == len(statements)-1 && d.Query != nil { // the others are read from their tables
				s.create(d.View, api.WriteReplace, s.query(d.Query).renamed(definedNames(d.Columns)))
			}
		default:
			s.cannotFollow("the definition of the view has a statement that defines nothing")
		}
	}
}

func setsFlink(s syntax.Statement) bool {
	set, ok := s.(*syntax.Set)
	return ok && set.Option.Key == "sql.dialect" && strings.EqualFold(set.Option.Value, "flink")
}
