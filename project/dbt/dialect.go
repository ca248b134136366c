package dbt

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
)

// These give equal values in the dialects of DuckDB and Spark. The width of a sum can differ. Division, avg, concat
// and casts to integers or texts are missing, because they round, print or treat nulls differently.
var (
	sameOperators = strings.Fields("AND OR NOT = <> != < <= > >= + - * ||")
	sameCasts     = strings.Fields("date double")
	sameFunctions = strings.Fields("count sum min max bool_and bool_or coalesce nullif abs lower upper length replace " +
		"greatest least year quarter month day hour minute row_number rank dense_rank")
)

// asSpark rewrites a query of DuckDB's in Spark's dialect, if each part of it is known to mean the same there.
func asSpark(query string) (string, error) {
	statement, err := syntax.Parse(query, syntax.DuckDB)
	if err != nil {
		return "", err
	}
	syntax.Walk(statement, func(n syntax.Node) bool {
		if raw, ok := n.(*syntax.Raw); ok && raw.Err != nil {
			err = raw.Err.In(query)
		} else if err == nil && !prepare(n) {
			err = fmt.Errorf("%.80q may mean something else in the dialect of streams: write the model in Spark's, "+
				"with config(meta={'dialect': 'spark'}), or materialize it as a table", n.Pos().Of(query))
		}
		return err == nil
	})
	return syntax.Print(statement, syntax.Spark), err
}

// prepare reports whether a node means the same in Spark's dialect, after it has spelled out the defaults that differ.
func prepare(node syntax.Node) bool {
	switch n := node.(type) {
	case *syntax.Order:
		if n.Nulls == "" {
			n.Nulls = "LAST"
		}
	case *syntax.Unary:
		return slices.Contains(sameOperators, n.Op)
	case *syntax.Binary:
		return slices.Contains(sameOperators, n.Op) || strings.HasSuffix(n.Op, "DISTINCT FROM")
	case *syntax.Call:
		return slices.Contains(sameFunctions, strings.ToLower(n.Name.String()))
	case *syntax.Type:
		return slices.Contains(sameCasts, n.Name) || (n.Name == "decimal" || n.Name == "numeric") && n.Args != nil
	case *syntax.Like: // only Spark has an escape character by default
		pattern, ok := n.Pattern.(*syntax.Literal)
		return n.Op == "LIKE" && ok && !strings.Contains(pattern.Value, `\`)
	case *syntax.Join:
		return n.Method != "ASOF" && n.Kind != "POSITIONAL"
	case *syntax.Query, *syntax.With, *syntax.CTE, *syntax.Select, *syntax.SelectItem, *syntax.SetOp, *syntax.TableName,
		*syntax.DerivedTable, *syntax.Column, *syntax.Star, *syntax.Literal, *syntax.TypedLiteral, *syntax.Is,
		*syntax.Between, *syntax.In, *syntax.Exists, *syntax.Subquery, *syntax.Case, *syntax.When, *syntax.Cast,
		*syntax.Window, *syntax.Bound, *syntax.Values, *syntax.Row:
	default:
		return false
	}
	return true
}
