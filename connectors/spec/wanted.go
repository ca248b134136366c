package spec

import (
	"reflect"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/stream/spi"
)

const wantedColumnsHook = "wanted columns"

// WantedColumnsHook tells a Versioned source with rows of a type which columns its job reads, and as which types. The
// source stops when one of them changes so that the job would read nulls or cut values.
func WantedColumnsHook(elem reflect.Type, columns []column.Field) (spi.Hook, error) {
	return valueHook(wantedColumnsHook, elem, column.NewSchema(columns...))
}

// WantedColumnsOf returns those columns. A Go job names none.
func WantedColumnsOf(env spi.Env) ([]column.Field, error) {
	var s column.Schema
	err := readValueHook(env, wantedColumnsHook, &s)
	return s.Fields, err
}
