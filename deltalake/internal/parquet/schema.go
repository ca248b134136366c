package parquet

import (
	"github.com/parquet-go/parquet-go/deprecated"
	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"

	"github.com/weirstream/weir/deltalake/column"
)

// Node is one node of the Parquet schema that our files are written with. It
// mirrors a Delta type; the repeated groups of lists and maps are implied.
type Node struct {
	Type         *column.Type
	Name         string // logical name with its parents, for messages
	PhysicalName string
	optional     bool
	maxRep       uint8 // repetition level of the node's own repetition (lists, maps) or of its parent
	Children     []*Node
	Leaf         *leafWriter // of a primitive
	Nulls        int64       // null lists, maps or variants written so far
}

// addNulls counts k null rows in the lists, maps and variants at and below n that no
// list or map holds.
func (n *Node) addNulls(k int64) {
	switch {
	case n.Type.Kind == column.KindList, n.Type.Kind == column.KindMap, n.Type.IsVariant():
		n.Nulls += k
	case n.Type.Kind == column.KindStruct:
		for _, c := range n.Children {
			c.addNulls(k)
		}
	}
}

// Schema collects the flat schema and the leaves in order.
type Schema struct {
	elements []format.SchemaElement
	Leaves   []*leafWriter
	leafAt   []int // the index in elements of each leaf
	Roots    []*Node
}

// NewSchema lays out columns; named tells the name and id that each has in files.
func NewSchema(fields []column.Field, named func(f *column.Field) (string, int32)) *Schema {
	s := &Schema{}
	root := format.SchemaElement{Name: "schema", NumChildren: thrift.New(int32(len(fields)))}
	s.elements = append(s.elements, root)
	for i := range fields {
		f := &fields[i]
		name, id := named(f)
		s.Roots = append(s.Roots, s.add(f.Type, f.Name, name, id, f.Nullable, nil, 0, 0, named))
	}
	return s
}

// add appends the node and its children; path, rep and def are those of the
// parent.
func (s *Schema) add(t *column.Type, logical, name string, id int32, optional bool, path []string, rep, def uint8, named func(f *column.Field) (string, int32)) *Node {
	n := &Node{Type: t, Name: logical, PhysicalName: name, optional: optional, maxRep: rep}
	path = append(path[:len(path):len(path)], name)
	el := format.SchemaElement{Name: name, FieldID: id, RepetitionType: thrift.New(format.Required)}
	if optional {
		el.RepetitionType = thrift.New(format.Optional)
		def++
	}
	repeated := func(name string, children int32) {
		s.elements = append(s.elements, format.SchemaElement{Name: name, RepetitionType: thrift.New(format.Repeated), NumChildren: thrift.New(children)})
	}
	switch t.Kind {
	case column.KindStruct:
		el.NumChildren = thrift.New(int32(len(t.Fields)))
		if t.IsVariant() {
			el.LogicalType = format.LogicalType{Value: &format.VariantType{SpecificationVersion: 1}}
		}
		s.elements = append(s.elements, el)
		for i := range t.Fields {
			f := &t.Fields[i]
			fname, fid := named(f)
			n.Children = append(n.Children, s.add(f.Type, logical+"."+f.Name, fname, fid, f.Nullable, path, rep, def, named))
		}
	case column.KindList:
		el.NumChildren = thrift.New(int32(1))
		el.ConvertedType = thrift.New(deprecated.List)
		el.LogicalType = format.LogicalType{Value: &format.ListType{}}
		s.elements = append(s.elements, el)
		repeated("list", 1)
		n.maxRep = rep + 1
		n.Children = append(n.Children, s.add(t.Elem, logical+".element", "element", 0, t.ContainsNull, append(path, "list"), rep+1, def+1, named))
	case column.KindMap:
		el.NumChildren = thrift.New(int32(1))
		el.ConvertedType = thrift.New(deprecated.Map)
		el.LogicalType = format.LogicalType{Value: &format.MapType{}}
		s.elements = append(s.elements, el)
		repeated("key_value", 2)
		n.maxRep = rep + 1
		path = append(path, "key_value")
		n.Children = append(n.Children,
			s.add(t.Key, logical+".key", "key", 0, false, path, rep+1, def+1, named),
			s.add(t.Elem, logical+".value", "value", 0, t.ContainsNull, path, rep+1, def+1, named))
	default:
		n.Leaf = &leafWriter{typ: t, name: logical, path: path, maxRep: rep, maxDef: def}
		leafElement(t, &el, n.Leaf)
		s.leafAt = append(s.leafAt, len(s.elements))
		s.elements = append(s.elements, el)
		s.Leaves = append(s.Leaves, n.Leaf)
	}
	return n
}

func leafElement(t *column.Type, el *format.SchemaElement, l *leafWriter) {
	micros := format.TimeUnit{Value: &format.MicroSeconds{}}
	phys := format.ByteArray
	switch t.Kind {
	case column.KindBoolean:
		phys = format.Boolean
	case column.KindByte:
		phys = format.Int32
		el.ConvertedType = thrift.New(deprecated.Int8)
		el.LogicalType.Value = &format.IntType{BitWidth: 8, IsSigned: true}
	case column.KindShort:
		phys = format.Int32
		el.ConvertedType = thrift.New(deprecated.Int16)
		el.LogicalType.Value = &format.IntType{BitWidth: 16, IsSigned: true}
	case column.KindInteger:
		phys = format.Int32
	case column.KindDate:
		phys = format.Int32
		el.ConvertedType = thrift.New(deprecated.Date)
		el.LogicalType.Value = &format.DateType{}
	case column.KindLong:
		phys = format.Int64
	case column.KindTimestamp:
		phys = format.Int64
		el.ConvertedType = thrift.New(deprecated.TimestampMicros)
		el.LogicalType.Value = &format.TimestampType{IsAdjustedToUTC: true, Unit: micros}
	case column.KindTimestampNTZ:
		phys = format.Int64
		el.LogicalType.Value = &format.TimestampType{IsAdjustedToUTC: false, Unit: micros}
	case column.KindFloat:
		phys = format.Float
	case column.KindDouble:
		phys = format.Double
	case column.KindString:
		el.ConvertedType = thrift.New(deprecated.UTF8)
		el.LogicalType.Value = &format.StringType{}
	case column.KindDecimal:
		switch {
		case t.Precision <= 9:
			phys = format.Int32
		case t.Precision <= 18:
			phys = format.Int64
		default:
			phys = format.FixedLenByteArray
			l.width = column.DecimalBytes(t.Precision)
			el.TypeLength = thrift.New(int32(l.width))
		}
		el.ConvertedType = thrift.New(deprecated.Decimal)
		el.Precision = thrift.New(int32(t.Precision))
		el.Scale = thrift.New(int32(t.Scale))
		el.LogicalType.Value = &format.DecimalType{Precision: int32(t.Precision), Scale: int32(t.Scale)}
	}
	el.Type = thrift.New(phys)
	l.phys = phys
}

// An Annotation is a logical type that no Delta type maps to.
type Annotation uint8

// The annotations.
const (
	AlwaysNull Annotation = iota + 1
	TimeMicros
	TimeNanos
)

// Annotate gives the leaves of some types another logical type.
func (s *Schema) Annotate(types map[*column.Type]Annotation) {
	for i, leaf := range s.Leaves {
		logical := &s.elements[s.leafAt[i]].LogicalType
		switch types[leaf.typ] {
		case AlwaysNull:
			logical.Value = &format.NullType{}
		case TimeMicros:
			logical.Value = &format.TimeType{Unit: format.TimeUnit{Value: &format.MicroSeconds{}}}
		case TimeNanos:
			logical.Value = &format.TimeType{Unit: format.TimeUnit{Value: &format.NanoSeconds{}}}
		}
	}
}
