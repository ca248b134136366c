package transcode

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/codec"
	"github.com/weirstream/weir/formats/jsoncodec"
)

// An avroDecoder has one event, or one for each branch of a union of records.
type avroDecoder struct {
	union  bool
	reads  []avroRead
	events []*Event
}

// An avroRead appends the next value of the input to its output.
type avroRead func(in *avroInput)

// Avro returns the decoder of an Avro schema. Each reference comes after those that it refers to. With debezium, that
// system's types for dates and times count as logical types.
func Avro(text string, references []Reference, debezium bool) (Decoder, error) {
	var others []string
	for _, r := range references {
		others = append(others, r.Text)
	}
	root, err := codec.ParseAvro(text, others...)
	if err != nil {
		return nil, err
	}
	c := &avroCompiler{debezium: debezium, records: map[*codec.AvroType]avroRead{}}
	d, events := new(avroDecoder), []*codec.AvroType{root}
	if root.Kind == "union" {
		d.union, events = true, root.Children
	}
	for _, t := range events {
		d.reads, d.events = append(d.reads, c.read(t)), append(d.events, newEvent(t.Name, c.columnType(t)))
	}
	return d, nil
}

func (d *avroDecoder) AppendJSON(dst, value []byte) ([]byte, *Event, error) {
	in := &avroInput{src: value, out: dst}
	event := d.next(in)
	if len(in.src) > 0 {
		in.fail(fmt.Errorf("%d bytes follow the value, so it was written with another schema", len(in.src)))
	}
	return in.out, event, in.err
}

// next converts the first value of the input.
func (d *avroDecoder) next(in *avroInput) *Event {
	i := 0
	if d.union {
		i = in.index(len(d.reads), "union")
	}
	d.reads[i](in)
	if in.path != "" {
		in.err = fmt.Errorf("field %.200s: %w", in.path[1:], in.err)
	}
	return d.events[i]
}

type avroCompiler struct {
	debezium bool
	records  map[*codec.AvroType]avroRead
	types    expansion[*codec.AvroType]
}

func isNull(t *codec.AvroType) bool { return t.Kind == "null" }

// branchNames returns the names of the struct members for the branches of a union. It returns nil for a union that
// only makes a type nullable.
func branchNames(t *codec.AvroType) []string {
	if len(t.Children) == 1 || len(t.Children) == 2 && slices.ContainsFunc(t.Children, isNull) {
		return nil
	}
	names, uses := make([]string, len(t.Children)), map[string]int{}
	for i, b := range t.Children {
		names[i] = cmp.Or(b.Name[strings.LastIndexByte(b.Name, '.')+1:], b.Kind)
		uses[strings.ToLower(names[i])]++
	}
	for i, name := range names {
		if uses[strings.ToLower(name)] > 1 {
			names[i] += "_" + strconv.Itoa(i)
		}
	}
	return names
}

func (c *avroCompiler) columnType(t *codec.AvroType) *column.Type {
	names := t.Names
	switch t.Kind {
	case "array":
		return column.ListOf(c.columnType(t.Children[0]))
	case "map":
		return column.MapOf(column.Of(column.KindString), c.columnType(t.Children[0]))
	case "union":
		names = branchNames(t)
		if names == nil && isNull(t.Children[0]) {
			return c.columnType(t.Children[len(t.Children)-1])
		} else if names == nil {
			return c.columnType(t.Children[0])
		}
	case "record":
		if typ, _ := c.logical(t); typ != nil {
			return typ
		}
	default:
		typ, _ := c.scalar(t)
		return typ
	}
	return c.types.record(t, func() (fields []column.Field) {
		for i, child := range t.Children {
			if t.Kind == "record" || !isNull(child) {
				fields = append(fields, column.Col(names[i], c.columnType(child)))
			}
		}
		return fields
	})
}

func (c *avroCompiler) read(t *codec.AvroType) avroRead {
	switch t.Kind {
	case "record":
		if _, read := c.logical(t); read != nil {
			return read
		}
		return c.record(t)
	case "union":
		return c.union(t)
	case "array":
		item := c.read(t.Children[0])
		return func(in *avroInput) { in.blocks('[', ']', item) }
	case "map":
		value := c.read(t.Children[0])
		entry := func(in *avroInput) {
			in.text()
			in.out = append(in.out, ':')
			value(in)
		}
		return func(in *avroInput) { in.blocks('{', '}', entry) }
	}
	_, read := c.scalar(t)
	return read
}

func (c *avroCompiler) record(t *codec.AvroType) avroRead {
	if read := c.records[t]; read != nil {
		return read
	}
	fields := make([]avroRead, len(t.Children))
	c.records[t] = func(in *avroInput) {
		in.open('{')
		for i := 0; i < len(fields) && in.ok(); i++ {
			in.out = appendName(in.out, t.Names[i])
			fields[i](in)
			if in.err != nil {
				in.path = "." + t.Names[i] + in.path
			}
		}
		in.close('}')
	}
	for i, child := range t.Children {
		fields[i] = c.read(child)
	}
	return c.records[t]
}

func (c *avroCompiler) union(t *codec.AvroType) avroRead {
	names, branches := branchNames(t), make([]avroRead, len(t.Children))
	for i, b := range t.Children {
		read := c.read(b)
		branches[i] = read
		if names != nil && !isNull(b) {
			branches[i] = func(in *avroInput) {
				in.open('{')
				in.out = appendName(in.out, names[i])
				read(in)
				in.close('}')
			}
		}
	}
	return func(in *avroInput) { branches[in.index(len(branches), "union")](in) }
}

// scalar is for the types without children.
func (c *avroCompiler) scalar(t *codec.AvroType) (*column.Type, avroRead) {
	if typ, read := c.logical(t); read != nil {
		return typ, read
	}
	switch t.Kind {
	case "boolean":
		return column.Of(column.KindBoolean), (*avroInput).boolean
	case "int":
		return column.Of(column.KindInteger), (*avroInput).integer
	case "long":
		return column.Of(column.KindLong), (*avroInput).integer
	case "float":
		return column.Of(column.KindFloat), func(in *avroInput) {
			in.out = appendFloat(in.out, float64(math.Float32frombits(binary.LittleEndian.Uint32(in.word(4)))), 32)
		}
	case "double":
		return column.Of(column.KindDouble), func(in *avroInput) {
			in.out = appendFloat(in.out, math.Float64frombits(binary.LittleEndian.Uint64(in.word(8))), 64)
		}
	case "bytes", "fixed":
		return column.Of(column.KindBinary), func(in *avroInput) { in.out = appendBytes(in.out, in.bytes(t)) }
	case "string":
		return column.Of(column.KindString), (*avroInput).text
	case "enum":
		return column.Of(column.KindString), func(in *avroInput) {
			if i := in.index(len(t.Symbols), "enum"); in.err == nil {
				in.out = jsoncodec.AppendString(in.out, t.Symbols[i])
			}
		}
	}
	return column.Of(column.KindString), func(in *avroInput) { in.out = append(in.out, "null"...) }
}

// logical returns nil for an unknown or invalid logical type, which Avro's specification says to ignore.
func (c *avroCompiler) logical(t *codec.AvroType) (*column.Type, avroRead) {
	name, _ := t.Attributes["logicalType"].(string)
	if name == "" && c.debezium {
		name, _ = t.Attributes["connect.name"].(string)
	}
	precision, _ := t.Attributes["precision"].(float64)
	scale, _ := t.Attributes["scale"].(float64)
	switch meaning, isTime := temporals[name]; {
	case isTime && (t.Kind == "int" || t.Kind == "long"):
		return column.Of(meaning.kind), func(in *avroInput) { in.out = meaning.append(in.out, in.long()) }
	case name == zonedTimestamp && t.Kind == "string":
		return column.Of(column.KindTimestamp), (*avroInput).text
	case name == "decimal" && (t.Kind == "bytes" || t.Kind == "fixed"):
		typ := decimalType(int(precision), int(scale))
		return typ, func(in *avroInput) {
			in.set(appendDecimal(in.out, in.bytes(t), int(scale), typ.Kind == column.KindString))
		}
	case name == "big-decimal" && t.Kind == "bytes":
		return column.Of(column.KindString), func(in *avroInput) {
			inner := avroInput{src: in.bytes(t)}
			in.set(appendDecimal(in.out, inner.bytes(t), int(inner.long()), true))
			in.fail(inner.err)
		}
	case name == variableDecimal && t.Kind == "record" && len(t.Children) == 2 && t.Children[0].Kind == "int" && t.Children[1].Kind == "bytes":
		return column.Of(column.KindString), func(in *avroInput) {
			scale := int(in.long())
			in.set(appendDecimal(in.out, in.bytes(t.Children[1]), scale, true))
		}
	case name == "uuid" && t.Size == 16:
		return column.Of(column.KindString), func(in *avroInput) {
			b := in.word(16)
			in.out = fmt.Appendf(in.out, `"%x-%x-%x-%x-%x"`, b[:4], b[4:6], b[6:8], b[8:10], b[10:])
		}
	case name == "duration" && t.Size == 12:
		long := column.Of(column.KindLong)
		return column.StructOf(column.Col("months", long), column.Col("days", long), column.Col("milliseconds", long)), func(in *avroInput) {
			b, part := in.word(12), binary.LittleEndian.Uint32
			in.out = fmt.Appendf(in.out, `{"months":%d,"days":%d,"milliseconds":%d}`, part(b), part(b[4:]), part(b[8:]))
		}
	}
	return nil, nil
}
