package option

import (
	"reflect"
	"strings"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/formats/codec"
)

// Advice returns a cure in the words of the front end that declared the connector, which the type of the rows gives away.
// Only flows have rows without a Go type. Both flows and Go jobs read bytes, so those get both cures.
func Advice(elem reflect.Type, inFlow, inGo string) string {
	switch {
	case Untyped(elem):
		return inFlow
	case raw(elem):
		return inFlow + " (in a Go job, " + inGo + ")"
	}
	return inGo
}

// Of returns the words that name the Go type of rows in a message, such as " of shop.Sale", or "" if they have none.
func Of(elem reflect.Type) string {
	if Untyped(elem) {
		return ""
	}
	return " of " + elem.String()
}

// As returns the words that say what a record was to become, such as " as shop.Sale", or "" for bytes.
func As(elem reflect.Type) string {
	if Untyped(elem) || raw(elem) {
		return ""
	}
	return " as " + elem.String()
}

// Cure says what helps with a record that a source of package name cannot use.
func Cure(name string, elem reflect.Type) string {
	return Advice(elem, "in a flow, add `errors: {files: {path: FOLDER}}` to keep such records as dead letters, "+
		"or `errors: drop` to drop them",
		name+".BadRecords(stream.DropBad) drops such records, stream.Rejects reads them")
}

// Untyped reports whether a source or sink has the rows or records of a flow, and not those of a Go job.
func Untyped(elem reflect.Type) bool { return codec.IsRow(elem) || elem == spec.RecordType }

func raw(elem reflect.Type) bool { return strings.Contains(elem.String(), "[]uint8") }
