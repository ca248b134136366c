// Package extension lets an optional part add functions to the expressions of flows. The compiler of flows then needs
// no import of that part, and a program that does not link it lacks its functions.
//
// Concurrency: Register is called only while packages are initialized. Durability: none.
package extension

import (
	"maps"

	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/formats/record"
)

const (
	// RecordFunction returns a row as JSON. The compiler passes it the name and the value of each column.
	RecordFunction = "nifi_record"
	// WholeValue is the name that it passes for the column record.Rest if that holds a JSON value, and not the text
	// of some members.
	WholeValue = record.Rest + record.Rest
)

var registered []func() expr.Functions

// Register adds functions. It takes their constructor, so that each flow gets functions of its own.
func Register(functions func() expr.Functions) { registered = append(registered, functions) }

// Functions returns all registered functions, which belong to the caller.
func Functions() expr.Functions {
	all := expr.Functions{}
	for _, functions := range registered {
		maps.Copy(all, functions())
	}
	return all
}
