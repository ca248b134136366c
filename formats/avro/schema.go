package avro

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/codec"
	"github.com/weirstream/weir/formats/internal/logical"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/record"
)

// A Definition is the text of a schema, and the schemas that it refers to. Each of these comes after its own references.
type Definition struct {
	Text       string
	References []string
}

// A Dialect says which logical types a schema can have beside those of the specification.
type Dialect uint8

// The dialects.
const (
	Standard Dialect = iota
	// Debezium adds the types that the attribute connect.name has.
	Debezium
	// DebeziumV1 keeps the values that released SQL jobs have in their state. Debezium's types do not apply to string
	// and variant columns.
	DebeziumV1
)

type kind uint8

const (
	kindNull kind = iota
	kindBoolean
	kindInt
	kindLong
	kindFloat
	kindDouble
	kindBytes
	kindString
	kindFixed
	kindEnum
	kindArray
	kindMap
	kindRecord
	kindUnion
)

var kindNames = []string{
	"null", "boolean", "int", "long", "float", "double", "bytes", "string", "fixed", "enum", "array", "map", "record",
	"union",
}

// A meaning is a family of logical types.
type meaning uint8

const (
	plain meaning = iota
	temporal
	zonedTimestamp
	decimal
	bigDecimal
	variableDecimal
	uuid
	duration
)

// A Type is a node of a schema. A recursive record refers to itself.
type Type struct {
	kind     kind
	parsed   *codec.AvroType
	children []*Type  // the types of fields, the branches of a union, or the one type of items or values
	names    []string // of fields or branches; nil for a union that only makes a type nullable
	keys     []string // the names as JSON, each with its colon

	meaning meaning
	time    logical.Temporal
	scale   int
	wide    bool // a decimal that no decimal column can hold
	connect bool // the meaning is Debezium's

	address address
}

// An address identifies a Type in another process.
type address struct {
	Schema  *Definition
	Dialect Dialect
	Node    int    // in the order of parseTypes
	Added   string // the name of a string field that was added to that record
}

// A Schema checks the values that were written with one schema.
type Schema struct {
	writer, reader *Type
	convert        conversion // nil if the two are the same
}

// Parse returns the schema of a writer's values. They are resolved to the reader's schema, unless its text is empty.
func Parse(writer, reader Definition, d Dialect) (*Schema, error) {
	written, err := parseTypes(&writer, d)
	if err != nil {
		return nil, err
	}
	if reader.Text == "" {
		return &Schema{writer: written[0], reader: written[0]}, nil
	}
	wanted, err := parseTypes(&reader, d)
	if err != nil {
		return nil, fmt.Errorf("the reader schema: %w", err)
	}
	return &Schema{written[0], wanted[0], resolver{}.resolve(written[0], wanted[0])}, nil
}

// Check returns why a text is not a schema.
func Check(text string) error {
	_, err := codec.ParseAvro(text)
	return err
}

// Types returns the types that values can have. A union has several.
func (s *Schema) Types() []*Type {
	if s.reader.kind == kindUnion {
		return s.reader.children
	}
	return []*Type{s.reader}
}

// parseTypes returns all nodes of a schema, with the root first.
func parseTypes(def *Definition, d Dialect) (all []*Type, err error) {
	root, err := codec.ParseAvro(def.Text, def.References...)
	if err != nil {
		return nil, err
	}
	done := map[*codec.AvroType]*Type{}
	var visit func(*codec.AvroType) *Type
	visit = func(p *codec.AvroType) *Type {
		if done[p] != nil {
			return done[p]
		}
		t := &Type{kind: kind(slices.Index(kindNames, p.Kind)), parsed: p, names: p.Names}
		t.address = address{Schema: def, Dialect: d, Node: len(all)}
		done[p], all = t, append(all, t)
		for _, child := range p.Children {
			t.children = append(t.children, visit(child))
		}
		if t.kind == kindUnion {
			t.names = branchNames(t.children)
		}
		for _, name := range t.names {
			t.keys = append(t.keys, keyOf(name))
		}
		t.findMeaning()
		return t
	}
	visit(root)
	return all, nil
}

func keyOf(name string) string { return string(jsoncodec.AppendString(nil, name)) + ":" }

func (t *Type) isNull() bool    { return t.kind == kindNull }
func (t *Type) isInteger() bool { return t.kind == kindInt || t.kind == kindLong }

// Name returns the full name of a record, an enum or a fixed, and "" for other types.
func (t *Type) Name() string { return t.parsed.Name }

// Parsed returns the type as its schema has it.
func (t *Type) Parsed() *codec.AvroType { return t.parsed }

// shortName returns the name without its namespace, or else that of the kind.
func (t *Type) shortName() string { return cmp.Or(unqualified(t.Name()), t.parsed.Kind) }

func unqualified(name string) string { return name[strings.LastIndexByte(name, '.')+1:] }

// branchNames returns the names of the struct members for the branches of a union.
func branchNames(branches []*Type) []string {
	if len(branches) == 1 || len(branches) == 2 && slices.ContainsFunc(branches, (*Type).isNull) {
		return nil
	}
	names, uses := make([]string, len(branches)), map[string]int{}
	for i, b := range branches {
		names[i] = b.shortName()
		uses[strings.ToLower(names[i])]++
	}
	for i, name := range names {
		if uses[strings.ToLower(name)] > 1 {
			names[i] += "_" + strconv.Itoa(i)
		}
	}
	return names
}

// findMeaning ignores an unknown or invalid logical type, as the specification demands.
func (t *Type) findMeaning() {
	name, _ := t.parsed.Attributes["logicalType"].(string)
	if name == "" && t.address.Dialect != Standard {
		name, t.connect = t.parsed.Attributes["connect.name"].(string)
	}
	switch unit, isTime := logical.Temporals[name]; {
	case isTime && t.isInteger():
		t.meaning, t.time = temporal, unit
	case name == logical.ZonedTimestamp && t.kind == kindString:
		t.meaning = zonedTimestamp
	case name == "decimal" && (t.kind == kindBytes || t.kind == kindFixed):
		t.meaning, t.scale = decimal, t.parsed.Int("scale")
	case name == "big-decimal" && t.kind == kindBytes:
		t.meaning = bigDecimal
	case name == logical.VariableDecimal && t.kind == kindRecord && len(t.children) == 2 &&
		t.children[0].kind == kindInt && t.children[1].kind == kindBytes:
		t.meaning = variableDecimal
	case name == "uuid" && t.parsed.Size == 16:
		t.meaning = uuid
	case name == "duration" && t.parsed.Size == 12:
		t.meaning = duration
	}
	if t.meaning == decimal {
		t.wide = t.leafType().Kind == column.KindString
	}
}

// Column returns the type of a column that holds all values of t.
func (t *Type) Column() *column.Type { return new(columnTypes).of(t) }

// FieldTypes returns the fields of a record as record.Envelope.Types has them, and nil for other types.
func (t *Type) FieldTypes() []byte { return logical.TypesOf((&columnTypes{marked: true}).of(t)) }

type columnTypes struct {
	logical.Expansion[*Type]
	marked bool // fields get record.AvroMark
}

func (x *columnTypes) of(t *Type) *column.Type {
	switch {
	case t.kind < kindArray || t.meaning != plain:
		return t.leafType()
	case t.kind == kindArray:
		return column.ListOf(x.of(t.children[0]))
	case t.kind == kindMap:
		return column.MapOf(column.Of(column.KindString), x.of(t.children[0]))
	case t.kind == kindUnion && t.names == nil && t.children[0].isNull():
		return x.of(t.children[len(t.children)-1])
	case t.kind == kindUnion && t.names == nil:
		return x.of(t.children[0])
	}
	var metadata map[string]json.RawMessage
	if x.marked {
		mark := map[kind]string{kindRecord: record.AvroField, kindUnion: record.AvroBranch}[t.kind]
		metadata = map[string]json.RawMessage{record.AvroMark: json.RawMessage(mark)}
	}
	return x.Record(t, func() (fields []column.Field) {
		for i, child := range t.children {
			if t.kind == kindRecord || !child.isNull() {
				f := column.Field{Name: t.names[i], Type: x.of(child), Nullable: true, Metadata: metadata}
				fields = append(fields, f)
			}
		}
		return fields
	})
}

var leafKinds = [kindArray]column.Kind{
	kindNull: column.KindString, kindBoolean: column.KindBoolean, kindInt: column.KindInteger,
	kindLong: column.KindLong, kindFloat: column.KindFloat, kindDouble: column.KindDouble,
	kindBytes: column.KindBinary, kindString: column.KindString, kindFixed: column.KindBinary,
	kindEnum: column.KindString,
}

// leafType is Column for a type that has a meaning or has no children.
func (t *Type) leafType() *column.Type {
	switch t.meaning {
	case plain:
		return column.Of(leafKinds[t.kind])
	case temporal:
		return column.Of(t.time.Kind)
	case zonedTimestamp:
		return column.Of(column.KindTimestamp)
	case decimal:
		return logical.DecimalType(t.parsed.Int("precision"), t.scale)
	case duration:
		long := column.Of(column.KindLong)
		return column.StructOf(column.Col("months", long), column.Col("days", long), column.Col("milliseconds", long))
	default:
		return column.Of(column.KindString)
	}
}
