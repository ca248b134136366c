package avro

import (
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/formats/codec"
	"github.com/weirstream/weir/formats/internal/logical"
	"github.com/weirstream/weir/formats/record"
)

// This file has the rules by which a type resolves to that of a column, which is called want. It is nil where a value
// keeps its own type.

// promotions has the kinds that a kind can be read as, beside itself.
var promotions = map[kind][]kind{
	kindInt: {kindLong, kindFloat, kindDouble}, kindLong: {kindFloat, kindDouble}, kindFloat: {kindDouble},
	kindString: {kindBytes}, kindBytes: {kindString},
}

func is(want *column.Type, k column.Kind) bool {
	return want != nil && want.Kind == k && !want.IsVariant()
}

// meaningFor returns plain where a column takes the encoding of a logical type.
func (t *Type) meaningFor(want *column.Type) meaning {
	switch {
	case t.meaning == plain,
		t.connect && t.address.Dialect == DebeziumV1 && (want == nil || want.IsVariant() || is(want, column.KindString)),
		t.meaning == temporal && logical.TakesNumber(want),
		t.meaning == variableDecimal && (is(want, column.KindStruct) || is(want, column.KindMap)),
		is(want, column.KindBinary) && (t.kind == kindBytes || t.kind == kindFixed):
		return plain
	}
	return t.meaning
}

// matchFields returns the position of each field of a record among some columns, or -1. A field has the column with its
// name, or else one whose name is spelled similarly, or else one that an alias names. If two fields are similar to one
// column, neither has it, and ambiguous is true.
func (t *Type) matchFields(columns []column.Field, topLevel bool) (at []int, ambiguous bool) {
	names := make([]string, len(columns))
	for k, f := range columns {
		names[k] = f.Name
	}
	similar := func(name string) int { return column.FieldIndex(columns, name) }
	if topLevel { // where JSON records may also differ in underscores
		loose := cell.NamesOf(columns)
		similar = func(name string) int { return loose.Like([]byte(name)) }
	}
	at = make([]int, len(t.names))
	for i, name := range t.names {
		at[i] = slices.Index(names, name)
		ambiguous = ambiguous || at[i] >= 0 && (name == record.Rest || slices.Contains(at[:i], at[i]))
	}
	exact := slices.Clone(at)
	for i, name := range t.names {
		switch k := similar(name); {
		case exact[i] >= 0 || k < 0 || slices.Contains(exact, k):
		case slices.Contains(at, k):
			return exact, true
		default:
			at[i] = k
		}
	}
	for i := range t.names {
		for _, alias := range codec.AvroAliases(t.parsed.FieldAttributes(i)) {
			if k := similar(alias); at[i] < 0 && k >= 0 && alias != record.Rest && !slices.Contains(at, k) {
				at[i] = k
			}
		}
	}
	return at, ambiguous
}

// sharesField reports whether t is a record of which a struct has a field.
func (t *Type) sharesField(want *column.Type) bool {
	if t.kind != kindRecord {
		return false
	}
	at, ambiguous := t.matchFields(want.Fields, false)
	return ambiguous || slices.ContainsFunc(at, func(k int) bool { return k >= 0 })
}

// memberIn returns the member for t in a struct that stands for a union, or -1.
func (t *Type) memberIn(want *column.Type) int {
	names := append([]string{t.shortName()}, codec.AvroAliases(t.parsed.Attributes)...)
	for _, k := range promotions[t.kind] {
		names = append(names, kindNames[k])
	}
	for _, name := range names {
		k := column.FieldIndex(want.Fields, unqualified(name))
		if k >= 0 && (t.kind < kindArray || !want.Fields[k].Type.Primitive()) {
			return k
		}
	}
	return -1
}

// asBranch returns the member that takes t where only the column is a union, or -1.
func (t *Type) asBranch(want *column.Type) int {
	if !is(want, column.KindStruct) || t.kind == kindUnion || t.isNull() {
		return -1
	}
	if k := t.memberIn(want); k >= 0 && !t.sharesField(want) {
		return k
	}
	return -1
}

// A route says where a branch of a union goes. It is the position of a struct's member, or one of these.
const (
	direct     = -1 - iota // into the column itself
	tagged                 // into the column, as an object whose only member has the name of the branch
	unresolved             // nowhere
)

// route returns the route of a branch of a union.
func (t *Type) route(i int, want *column.Type) int {
	branch, fits := t.children[i], (*Type).isText
	switch {
	case t.names == nil || branch.isNull():
		return direct
	case want == nil || want.IsVariant():
		return tagged
	case want.Kind == column.KindStruct:
		return t.routeToStruct(i, want)
	case want.Kind == column.KindMap:
		fits = func(b *Type) bool { return b.kind == kindMap }
	case want.Kind != column.KindString:
		return direct
	}
	switch {
	case fits(branch):
		return direct
	case slices.ContainsFunc(t.children, fits):
		return unresolved
	}
	return tagged // the column is meant for the JSON of the union
}

func (t *Type) routeToStruct(i int, want *column.Type) int {
	branch, own := t.children[i], column.FieldIndex(want.Fields, t.names[i])
	isOther := func(f column.Field) bool { return !column.ContainsFold(t.names, f.Name) }
	switch {
	case own >= 0 && !slices.ContainsFunc(want.Fields, isOther):
		return own
	case branch.sharesField(want):
		return direct
	case own >= 0:
		return own
	}
	if k := branch.memberIn(want); k >= 0 {
		return k
	}
	return unresolved
}

func (t *Type) isText() bool {
	if t.meaning != plain {
		return t.kind == kindString || t.leafType().Kind == column.KindString
	}
	return t.kind == kindString || t.kind == kindBytes || t.kind == kindEnum
}
