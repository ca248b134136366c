package pgwire

import (
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
)

// deltaTypes are Delta's types for PostgreSQL's names without arguments. A numeric without a precision keeps its
// fraction in PostgreSQL, where Delta's default would round it to an integer.
var deltaTypes = map[string]string{
	"int2": "smallint", "int4": "int", "int8": "bigint", "float4": "float", "float8": "double", "bpchar": "string", "name": "string",
	"uuid": "string", "json": "string", "jsonb": "string", "numeric": "decimal(38,18)", "decimal": "decimal(38,18)",
	"float": "double",
}

// withDeltaTypes replaces PostgreSQL's names of types in the columns that a CREATE TABLE or ALTER TABLE defines.
func withDeltaTypes(text string) string {
	if verb := syntax.Verb(text); verb != "CREATE" && verb != "ALTER" {
		return text
	}
	e := newEditor(text, syntax.DuckDB)
	for i := range e.toks {
		if e.is(i, "timestamp", "timestamptz") && e.is(i+1, "(") && e.at(i+2).Text == "6" && e.is(i+3, ")") {
			e.replace(i+1, i+3, "   ") // the precision that all timestamps have
		} else if e.is(i, "array") && e.is(i+1, ",", ")", "not") && !e.is(i-1, "as", ".") {
			e.out[i] = "[]   "
		}
	}
	plain := e.String()
	statement, err := syntax.Parse(plain, syntax.DuckDB)
	if err != nil {
		return text
	}
	var b strings.Builder
	var column *syntax.Type
	end := 0
	syntax.Walk(statement, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Query, syntax.Expr:
			return false
		case *syntax.ColumnDef:
			column = n.Type
		case *syntax.Type:
			known := n == column && n.Name == "uuid" // the session has such columns, but no such elements
			if name := deltaType(n); name != "" && n.From >= end && !known {
				b.WriteString(plain[end:n.From] + name)
				end = n.To
			}
		}
		return true
	})
	return b.String() + plain[end:]
}

func deltaType(t *syntax.Type) string {
	if t.Args == nil {
		return deltaTypes[t.Name]
	}
	switch bits, _ := strconv.Atoi(t.Args[0]); {
	case t.Name != "float" || len(t.Args) > 1 || bits < 1 || bits > 53:
		return ""
	case bits <= 24:
		return "float"
	}
	return "double"
}
