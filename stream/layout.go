package stream

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"github.com/weirstream/weir/dataflow"
)

// KeyColumns declares that the operator's keys encode the values of these columns, as the keys of flows do. It
// changes only how weir state shows and reads the keys. Go jobs do not need it.
func (s Stream[T]) KeyColumns(columns ...dataflow.KeyType) Stream[T] {
	s.edge.setKeyColumns(columns)
	return s
}

// DescribeSQLKey declares the columns that the keys of an operator encode, and how to show a key to people. It does
// nothing unless the graph has a keyed operator of that name. Go jobs do not need it.
func (g *Graph) DescribeSQLKey(operator string, columns dataflow.KeyType, text func(key any) string) {
	i := slices.IndexFunc(g.ops, func(o *opSpec) bool { return o.name == operator })
	if i < 0 {
		return
	}
	for _, in := range g.ops[i].ins {
		if in.keys != nil {
			g.ops[i].sqlKey, in.keys.Show = &columns, text
		}
	}
}

// layout describes the state of a keyed operator for readers without the job's code.
func (o *opSpec) layout() *dataflow.StateLayout {
	if len(o.states) == 0 {
		return nil
	}
	if o.keyColumns != nil {
		return &dataflow.StateLayout{Key: *o.keyColumns, Expiring: o.expiring}
	}
	return &dataflow.StateLayout{Key: keyTypeOf(o.ins[0].key), Expiring: o.expiring, SQLKey: o.sqlKey}
}

func keyTypeOf(t reflect.Type) dataflow.KeyType {
	switch {
	case t.Kind() == reflect.Array:
		return dataflow.KeyType{Kind: dataflow.KeyArray, Len: t.Len(), Fields: []dataflow.KeyType{keyTypeOf(t.Elem())}}
	case t.Kind() != reflect.Struct:
		return dataflow.KeyType{Kind: keyOf(t)}
	case t.ConvertibleTo(reflect.TypeFor[dataflow.Decimal]()):
		return dataflow.KeyType{Kind: dataflow.KeyDecimal}
	}
	k := dataflow.KeyType{Kind: dataflow.KeyStruct}
	for i := range t.NumField() {
		f := t.Field(i)
		if f.Name == "_" {
			continue
		}
		field := keyTypeOf(f.Type)
		if field.Name = cmp.Or(tagName(f, "weir"), tagName(f, "json")); field.Name == "" {
			field.GoName = f.Name
		}
		k.Fields = append(k.Fields, field)
	}
	return k
}

func tagName(f reflect.StructField, tag string) string {
	name, _, _ := strings.Cut(f.Tag.Get(tag), ",")
	if name == "-" {
		return ""
	}
	return name
}
