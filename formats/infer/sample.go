package infer

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/formats/jsoncodec"
)

// MaxSampleFields limits the top-level fields of a Proposal, and likewise the nested ones.
const MaxSampleFields = 1000

// A Sample proposes the fields of some records. Its zero value is ready.
type Sample struct {
	Dialect Dialect
	Flat    bool // objects and arrays are variants

	grower  grower
	schemas schemaCache
	fields  []*sampled
	byName  map[string]*sampled
	objects int
}

type sampled struct {
	name   string
	node   *node
	text   *Text // if it has had cells of CSV
	values int   // objects in which it is not null
	last   int   // the last of these
}

// Add adds an object. types is as record.Envelope.Types, and may be nil.
func (s *Sample) Add(object, types []byte) error {
	if err := jsoncodec.EachMember(object, func(string, []byte) {}); err != nil {
		return err
	}
	schema, err := s.schemas.get(types)
	if err != nil {
		return err
	}
	s.objects++
	depth := 0
	if s.Flat {
		depth = maxDepth
	}
	_ = jsoncodec.EachMember(object, func(name string, value []byte) {
		f := s.field(name)
		if f == nil {
			err = fmt.Errorf("the records have more than %d different fields", MaxSampleFields)
			return
		}
		declared, _ := schema.member(name)
		if f.node != nil && f.node.leaf != nil && declared != nil && declared.leaf != nil && column.Widens(f.node.leaf, declared.leaf) {
			f.node = declared
		}
		f.node = s.grower.declare(f.node, declared)
		if declared == nil || !s.Flat {
			f.node = s.grower.observe(f.node, value, depth)
		}
		if value[0] != 'n' && f.last != s.objects {
			f.values, f.last = f.values+1, s.objects
		}
	})
	return err
}

// AddCells adds rows of CSV, as columns of strings. style says how each column is written. Columns without a name are
// left out. The dialect must not be Proposal.
func (s *Sample) AddCells(b *column.Batch, style func(column int) cell.Style) {
	s.objects += b.Len
	for i, v := range b.Columns {
		if b.Schema.Fields[i].Name == "" {
			continue
		}
		f := s.field(b.Schema.Fields[i].Name)
		if f.text == nil {
			f.text = &Text{Dialect: s.Dialect}
		}
		for row := range b.Len {
			if !v.Null(row) {
				f.text.Add(v.Bytes(row), style(i))
				f.values += min(len(cell.Trim(v.Bytes(row))), 1)
			}
		}
	}
}

// AddColumn adds a column whose type is known.
func (s *Sample) AddColumn(c column.Field) { s.field(c.Name).node = &node{leaf: c.Type, settled: true} }

func (s *Sample) field(name string) *sampled {
	if s.byName == nil {
		s.byName, s.grower = map[string]*sampled{}, grower{room: MaxSampleFields, proposes: true, dialect: s.Dialect}
	}
	key := fold(name) // as flows compare names
	if s.byName[key] == nil && (len(s.fields) < MaxSampleFields || s.Dialect != Proposal) {
		s.byName[key] = &sampled{name: name}
		s.fields = append(s.fields, s.byName[key])
	}
	return s.byName[key]
}

// Fields returns the fields in the order of their first appearance. One that was ever missing or null is Nullable.
func (s *Sample) Fields() (fields []column.Field) {
	for _, f := range s.fields {
		t := column.VariantType()
		n := f.node
		switch {
		case f.text != nil && (n == nil || n == untyped):
			n = &node{leaf: f.text.Type()}
		case f.text != nil && f.text.seen && !n.settled:
			n = s.grower.observeLeaf(n, f.text.Type())
		}
		if n != nil {
			t = n.columnType()
		}
		fields = append(fields, column.Field{Name: f.name, Type: t, Nullable: f.values < s.objects})
	}
	if s.Dialect == Spark && fields != nil {
		return asInSpark(column.StructOf(fields...)).Fields
	}
	return fields
}

// asInSpark sorts the fields of structs, and replaces variants and empty structs with strings.
func asInSpark(t *column.Type) *column.Type {
	switch {
	case t.IsVariant(), t.Kind == column.KindStruct && len(t.Fields) == 0:
		return column.Of(column.KindString)
	case t.Kind == column.KindList:
		return column.ListOf(asInSpark(t.Elem))
	case t.Kind != column.KindStruct:
		return t
	}
	var fields []column.Field
	for _, f := range t.Fields {
		fields = append(fields, column.Col(f.Name, asInSpark(f.Type)))
	}
	slices.SortFunc(fields, func(a, b column.Field) int { return strings.Compare(a.Name, b.Name) })
	return column.StructOf(fields...)
}
