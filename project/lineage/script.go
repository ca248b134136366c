package lineage

import (
	"regexp"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/syntax"
)

// A Finder returns the full name of a table and its columns, which are nil if they are not known. The name is nil for
// rows that only the script's session has.
type Finder = func(syntax.Name) (syntax.Name, []string)

// A Script follows one run of a PySpark script, statement by statement. Its zero value is ready for use.
type Script struct {
	temporary map[string]*temporary
	outputs   outputSet
	reads     origins
}

// Follow traces a statement in Spark's dialect before it runs. The statement counts only once commit is called, which
// returns a sentence if the lineage of what it has written is incomplete.
func (t *Script) Follow(statement syntax.Statement, find Finder) (commit func() (unknown []string)) {
	if t.temporary == nil {
		t.temporary = map[string]*temporary{}
	}
	s := newSession(&dagReader{created: map[api.Dataset][]string{}, named: map[api.Dataset]bool{}}, "", "")
	s.grammar, s.temporary, s.inputs, s.find = syntax.Spark, t.temporary, map[api.Dataset]bool{}, find
	s.statement(statement)
	if view, ok := statement.(*syntax.CreateView); ok && view.Temporary {
		s.used = nil // its readers decide which columns are needed
	}
	return func() (unknown []string) {
		t.reads = union(t.reads, s.used)
		for _, o := range s.outputs.all {
			t.outputs.add(o)
			unknown = s.unknown
		}
		return unknown
	}
}

// Reads returns the columns that the run has used so far, and an empty one for each dataset.
func (t *Script) Reads() []api.ColumnRef { return t.reads }

// Outputs returns what the run has written so far, joined with the outputs of earlier runs, unless it has
// overwritten their rows with those of other tables.
func (t *Script) Outputs(earlier []api.Output) []api.Output {
	var all outputSet
	isOverwritten := func(old api.Output) bool {
		keeps := func(c api.ColumnLineage) bool {
			return slices.ContainsFunc(c.From, func(from api.ColumnRef) bool { return from.Dataset == old.Dataset })
		}
		return slices.ContainsFunc(t.outputs.all, func(o api.Output) bool {
			replaces := o.Dataset == old.Dataset && o.Mode == api.WriteReplace
			return replaces && o.Inputs != nil && !slices.ContainsFunc(o.Columns, keeps)
		})
	}
	for _, o := range append(slices.DeleteFunc(slices.Clone(earlier), isOverwritten), t.outputs.all...) {
		all.add(o)
	}
	return all.all
}

var generatedName = regexp.MustCompile(`^_t\d+\.|#\d+$`)

// namedIn tells which columns of a query the script has named. That leaves out what a star stands for, and the lists by
// which DataFrames hand all columns from one step to the next, as _t1.price or price#2.
func namedIn(q *syntax.Query) map[*syntax.Column]bool {
	all := map[*syntax.Column]bool{nil: true} // for USING
	syntax.Walk(q, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Column:
			all[n] = true
		case *syntax.SelectItem:
			x, ok := n.X.(*syntax.Column)
			return !ok || !generatedName.MatchString(x.Name.String())
		}
		return true
	})
	return all
}
