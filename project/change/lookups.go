package change

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/coverage"
	"github.com/weirstream/weir/sql/plan"
)

// The query of a lookup joins each record with what the table had when the record first arrived. A lookup that gets a
// record again therefore has an exception, unless it has a log of the versions (lookup_logs.go).

// lookedUp stands for the answers of all lookups in an influence. No table has its name.
var lookedUp = tableColumn{name: "lookup"}

// lookupOf returns what a node looks its rows up in, or "". added are the columns of the answer, and decides says that
// another answer can also drop or repeat a row.
func lookupOf(n *plan.Node) (table string, added []column.Field, decides bool) {
	switch op := n.Op.(type) {
	case plan.Lookup: // a URL may have credentials
		required := slices.ContainsFunc(op.Add, func(f column.Field) bool { return !f.Nullable })
		return cmp.Or(view.WithoutQuery(op.Table), op.File, "a service or a database"), op.Add, required
	case plan.LookupJoin:
		right := n.Inputs[1]
		asked, ok := plan.AskedTable(right)
		if !ok { // a stream that ends, or constants
			return strings.Join(tablesOf(right), " and "), nil, true
		}
		// Only a service is known to have at most one row for a key.
		table = cmp.Or(view.WithoutQuery(asked.Table), strings.Join(asked.Database.Options["table"], ", "), "a service")
		return table, right.Schema.Fields, asked.URL == "" || op.Join.Kind != plan.LeftJoin
	}
	return "", nil, false
}

func isLookup(n *plan.Node) bool {
	table, _, _ := lookupOf(n)
	return table != ""
}

// LookedUpAgain returns the exception of an output whose old records pass its lookups again, if those affect it.
// exact are nodes that give them their first answers.
func LookedUpAgain(output *plan.Node, exact ...*plan.Node) []coverage.Exception {
	var tables []string
	known := map[*plan.Node]influence{}
	for _, n := range Only(new(plan.Plan), output).Nodes {
		table, added, decides := lookupOf(n)
		if table == "" || slices.Contains(exact, n) {
			known[n] = influenceOn(n, known)
			continue
		}
		in := known[n.Inputs[0]]
		in.columns, tables = maps.Clone(in.columns), append(tables, table)
		for _, f := range added {
			in.columns[strings.ToLower(f.Name)] = []tableColumn{lookedUp}
		}
		if decides {
			in.rows = []tableColumn{lookedUp}
		}
		known[n] = in
	}
	names := strings.Join(slices.Compact(slices.Sorted(slices.Values(tables))), " and ")
	e := coverage.Exception{Cause: coverage.LookupVersions, Reason: "old records were looked up again in " + names}
	top := known[output]
	if slices.Contains(top.rows, lookedUp) || slices.Contains(top.columns[strings.ToLower(plan.Rest)], lookedUp) {
		return []coverage.Exception{e}
	}
	for _, name := range output.Inputs[0].Names() {
		if slices.Contains(top.columns[strings.ToLower(name)], lookedUp) {
			e.Columns = append(e.Columns, name)
		}
	}
	if e.Columns == nil {
		return nil
	}
	return []coverage.Exception{e}
}
