// Package infer finds column types for CSV cells and the fields of JSON objects, and reads objects into such columns
// without loss.
//
// Concurrency: its types are not safe for concurrent use. Durability: none.
package infer

import (
	"bytes"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/record"
)

const (
	maxDepth = 16  // of objects and arrays whose types come from values
	maxName  = 255 // bytes
)

// A node is a type that can grow. The nil node is the type of null, [] and {}, which tell nothing.
type node struct {
	leaf    *column.Type // a primitive or a variant; nil for other types
	settled bool         // a table or a schema gave the leaf its type

	names   []string // of a struct
	members []*node
	index   map[string]int // by the name in lower case

	elem *node        // of a list or a map
	key  *column.Type // of a map

	avro, union bool // a struct is a record or a union of an Avro schema; it is such a union

	// Of the columns of a Reader:
	twin *node // among the wanted ones
	path string
}

// fold returns the same text for names that a table takes for the same.
func fold(name string) string {
	for i := range len(name) {
		if name[i] > unicode.MaxASCII { // such as the two lower-case sigmas
			return strings.ToLower(strings.ToUpper(name))
		}
	}
	return strings.ToLower(name)
}

func newStruct() *node { return &node{index: map[string]int{}} }

func (n *node) isStruct() bool { return n.index != nil }
func (n *node) isList() bool   { return n.elem != nil && n.key == nil }

// member returns the type of a struct's member and its position, or nil. n may be nil.
func (n *node) member(name string) (*node, int) {
	if n == nil {
		return nil, -1
	}
	if i, ok := n.index[fold(name)]; ok {
		return n.members[i], i
	}
	return nil, -1
}

func (n *node) add(name string, m *node) {
	n.index[fold(name)] = len(n.names)
	n.names, n.members = append(n.names, name), append(n.members, m)
}

func nodeOf(t *column.Type) *node {
	switch {
	case t.IsVariant() || t.Primitive():
		return &node{leaf: t, settled: true}
	case t.Kind != column.KindStruct:
		return &node{elem: nodeOf(t.Elem), key: t.Key}
	}
	n := newStruct()
	for _, f := range t.Fields {
		n.add(f.Name, nodeOf(f.Type))
		mark := string(f.Metadata[record.AvroMark])
		n.avro, n.union = mark != "", mark == record.AvroBranch
	}
	return n
}

func (n *node) columnType() *column.Type {
	switch {
	case n.leaf != nil:
		return n.leaf
	case n.key != nil:
		return column.MapOf(n.key, n.elem.columnType())
	case n.elem != nil:
		return column.ListOf(n.elem.columnType())
	}
	fields := make([]column.Field, len(n.names))
	for i, name := range n.names {
		fields[i] = column.Col(name, n.members[i].columnType())
	}
	return column.StructOf(fields...)
}

// Count returns the number of fields in a type, at all levels.
func Count(t *column.Type) (n int) {
	if t == nil || t.IsVariant() {
		return 0
	}
	for _, f := range t.Fields {
		n += 1 + Count(f.Type)
	}
	return n + Count(t.Elem)
}

// storable reports whether Spark accepts a name in a Delta table without column mapping.
func storable(name string) bool {
	return name != "" && len(name) <= maxName && !strings.ContainsAny(name, " ,;{}()=") && !strings.ContainsFunc(name, unicode.IsControl)
}

// A grower extends types.
type grower struct {
	room  int  // how many fields may still be added
	added bool // one was
	// proposes says that a person reviews the types. Strings may then be timestamps, and values of different types, or
	// objects with more members than there is room for, make a variant. Otherwise the first type stays.
	proposes bool
	dialect  Dialect // with proposes
}

// untyped stands for the nil node in the dialects that have a column for every field.
var untyped = &node{leaf: column.Of(column.KindString)}

// orUntyped returns n, or what the dialect has in place of nil.
func (g *grower) orUntyped(n *node) *node {
	if n == nil && g.dialect != Proposal {
		return untyped
	}
	return n
}

// member applies grow to a member of a struct. It returns false if the member is new and cannot be added.
func (g *grower) member(n *node, name string, grow func(*node) *node) bool {
	if m, i := n.member(name); m != nil {
		n.members[i] = grow(m)
		return true
	}
	if g.dialect == Proposal && (g.room <= 0 || !storable(name)) {
		return false
	}
	g.room--
	if m := grow(nil); m != nil {
		n.add(name, m)
		g.added = true
	} else {
		g.room++
	}
	return true
}

// declare returns n with what it lacks of the type that a schema gives.
func (g *grower) declare(n, from *node) *node {
	switch {
	case from == nil:
	case from.leaf != nil:
		if n == nil {
			return from
		}
	case from.isStruct() && (n == nil || n.isStruct()):
		if n == nil {
			n = newStruct()
		}
		for i, name := range from.names {
			g.member(n, name, func(m *node) *node { return g.declare(m, from.members[i]) })
		}
		if n.names == nil {
			return nil
		}
	case n == nil:
		if elem := g.declare(nil, from.elem); elem != nil {
			return &node{elem: elem, key: from.key}
		}
	case n.elem != nil:
		n.elem = g.declare(n.elem, from.elem)
	}
	return n
}

// observe returns n extended for a valid JSON value.
func (g *grower) observe(n *node, value []byte, depth int) *node {
	if n == untyped {
		n = nil
	}
	switch first := value[0]; {
	case first == 'n', n != nil && n.settled:
		return g.orUntyped(n)
	case first != '{' && first != '[':
		return g.observeLeaf(n, g.leafOf(value))
	case depth >= maxDepth && g.dialect == Proposal:
	case first == '[' && (n == nil || n.isList()):
		if n == nil {
			n = new(node)
		}
		_ = jsoncodec.EachElement(value, func(e []byte) { n.elem = g.observe(n.elem, e, depth+1) })
		n.elem = g.orUntyped(n.elem)
		if n.elem == nil {
			return nil
		}
		return n
	case first == '{' && (n == nil || n.isStruct()):
		return g.observeObject(n, value, depth)
	case first == '{' && n.key != nil:
		_ = jsoncodec.EachMember(value, func(_ string, e []byte) { n.elem = g.observe(n.elem, e, depth+1) })
		return n
	}
	return g.conflict(n)
}

func (g *grower) observeObject(n *node, object []byte, depth int) *node {
	if n == nil {
		n = newStruct()
	}
	complete := true
	_ = jsoncodec.EachMember(object, func(name string, value []byte) {
		complete = g.member(n, name, func(m *node) *node { return g.observe(m, value, depth+1) }) && complete
	})
	if n.names == nil && g.dialect == Proposal {
		n = nil
	}
	if !complete {
		return g.conflict(n)
	}
	return n
}

func (g *grower) conflict(n *node) *node {
	if !g.proposes {
		return n
	}
	if n != nil {
		g.room += Count(n.columnType())
	}
	return nodeOf(column.VariantType())
}

func (g *grower) observeLeaf(n *node, t *column.Type) *node {
	if n == nil {
		return &node{leaf: t}
	}
	switch {
	case n.leaf == nil:
		return g.conflict(n)
	case holds(t.Kind, n.leaf.Kind):
		n.leaf = t
	case holds(n.leaf.Kind, t.Kind):
	case g.dialect != Proposal && common(t.Kind) == common(n.leaf.Kind):
		n.leaf = column.Of(common(t.Kind))
	default:
		return g.conflict(n)
	}
	return n
}

// common returns the kind that takes every value with the same JSON type as those of a kind.
func common(kind column.Kind) column.Kind {
	switch kind {
	case column.KindDate, column.KindTimestamp:
		return column.KindString
	case column.KindDecimal:
		return column.KindDouble
	default:
		return kind
	}
}

// holds reports whether a column of the kind wide is the one for values of both kinds.
func holds(wide, narrow column.Kind) bool {
	return wide == narrow || narrow == column.KindLong && (wide == column.KindDouble || wide == column.KindDecimal) ||
		narrow == column.KindTimestamp && wide == column.KindString
}

func (g *grower) leafOf(value []byte) *column.Type {
	switch value[0] {
	case 't', 'f':
		return column.Of(column.KindBoolean)
	case '"':
		if !g.proposes || g.dialect == Spark {
			return column.Of(column.KindString)
		}
		if text := value[1 : len(value)-1]; g.dialect == Table {
			if at, ok := cell.ParseTime(text); ok && !at.IsZero() {
				return column.Of(column.KindTimestamp)
			} else if sparkKinds(text)&asDate != 0 {
				return column.Of(column.KindDate)
			}
			return column.Of(column.KindString)
		}
		if _, err := time.Parse(`"`+time.RFC3339+`"`, string(value)); err == nil {
			return column.Of(column.KindTimestamp)
		}
		return column.Of(column.KindString)
	}
	if bytes.ContainsAny(value, ".eE") || len(value) > 38 {
		return column.Of(column.KindDouble)
	}
	if _, err := strconv.ParseInt(string(value), 10, 64); err != nil {
		return column.DecimalOf(38, 0)
	}
	return column.Of(column.KindLong)
}
