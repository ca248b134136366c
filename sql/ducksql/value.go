package ducksql

import (
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
)

// A value is a printed expression. Its text needs no parentheses as an operand.
type value struct {
	text     string
	typ      *column.Type
	constant *column.Scalar // nil unless the value is known
	traits   traits
	origin   *origin // of a column that is passed on unchanged
}

// An origin identifies a column through the queries that select it.
type origin struct{ name string }

// traits say what an expression contains.
type traits uint8

const (
	overflows   traits = 1 << iota // arithmetic that fails only beyond the range of its type
	fails                          // anything else that can raise an error
	hasSubquery                    // which must not be repeated without need
	isRandom                       // which must not be repeated at all
	readsClock                     // the time of processing
	readsRows                      // the result of an aggregate or a window function
	readsTied                      // a column that depends on which of several tied rows a ranking keeps
	readsRank                      // the number that a ranking gives a row

	// ofColumn are the traits that a column inherits from its expression.
	ofColumn = readsClock | readsRows | readsTied | readsRank
)

func when(condition bool, t traits) traits {
	if condition {
		return t
	}
	return 0
}

func (v value) has(t traits) bool { return v.traits&t != 0 }

// derived returns a value that is computed from others.
func derived(text string, t *column.Type, from ...value) value {
	v := value{text: text, typ: t}
	for _, operand := range from {
		v.traits |= operand.traits
	}
	return v
}

// field returns the i-th field of a struct.
func field(v value, i int) value {
	f := v.typ.Fields[i]
	return derived("struct_extract("+v.text+", "+syntax.QuoteString(f.Name, syntax.DuckDB)+")", f.Type, v)
}

func listOf(elements []value, t *column.Type) value {
	return derived(castText("list_value("+joinValues(elements, ", ")+")", t), t, elements...)
}

func structOf(fields []value, t *column.Type) value {
	parts := make([]string, len(fields))
	for i, f := range fields {
		parts[i] = quote(t.Fields[i].Name) + " := " + f.text
	}
	return derived("struct_pack("+strings.Join(parts, ", ")+")", t, fields...)
}

func texts(values []value) []string {
	all := make([]string, len(values))
	for i, v := range values {
		all[i] = v.text
	}
	return all
}

func joinValues(values []value, separator string) string {
	return strings.Join(texts(values), separator)
}

// clause returns a list after its keyword, or nothing if the list is empty.
func clause(keyword string, items []string, separator string) string {
	if len(items) == 0 {
		return ""
	}
	return keyword + strings.Join(items, separator)
}
