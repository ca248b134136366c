package avro

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"math/big"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/internal/logical"
)

// TaggedJSON is a string type that a Reader recognizes by its address. Its column gets any value as the JSON that
// queries of a bare file name have always shown: a union's branch has its full name, members are sorted, a date is a
// timestamp, a time of day counts nanoseconds, and a decimal is a fraction.
var TaggedJSON = &column.Type{Kind: column.KindString}

func taggedStep(t *Type) step {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	return func(in *printer, to *column.Vector) {
		value := in.tagged(t)
		if value == nil {
			to.AppendNull()
			return
		}
		text.Reset()
		in.fail(encoder.Encode(value))
		to.AppendBytes(bytes.TrimSpace(text.Bytes()))
	}
}

// tag returns the name of a union's branch.
func (t *Type) tag() string {
	switch name := fmt.Sprint(t.parsed.Kind, ".", t.parsed.Attributes["logicalType"]); name {
	case "int.date", "int.time-millis", "long.time-micros", "long.timestamp-millis", "long.timestamp-micros",
		"bytes.decimal":
		return name
	}
	return cmp.Or(t.Name(), t.parsed.Kind)
}

// tagged reads a value whose structure was checked.
func (in *cursor) tagged(t *Type) any {
	switch t.kind {
	case kindBoolean:
		return in.boolean()
	case kindInt, kindLong:
		return t.taggedInteger(in.long())
	case kindFloat:
		return in.float()
	case kindDouble:
		return in.double()
	case kindString:
		return string(in.sized())
	case kindEnum:
		return in.symbol(t)
	case kindBytes, kindFixed:
		if t.meaning != decimal {
			return in.bytes(t)
		}
		text, err := logical.AppendDecimal(nil, in.bytes(t), t.scale, false)
		in.fail(err)
		fraction, _ := new(big.Rat).SetString(string(text))
		return fraction
	case kindUnion:
		if branch := t.children[in.branch(t)]; !branch.isNull() {
			return map[string]any{branch.tag(): in.tagged(branch)}
		}
	case kindArray:
		items := []any{}
		for left := int64(0); in.more(&left); {
			items = append(items, in.tagged(t.children[0]))
		}
		return items
	case kindMap, kindRecord:
		members := map[string]any{}
		for i := 0; i < len(t.names) && in.err == nil; i++ {
			members[t.names[i]] = in.tagged(t.children[i])
		}
		for left := int64(0); t.kind == kindMap && in.more(&left); {
			key := string(in.sized())
			members[key] = in.tagged(t.children[0])
		}
		return members
	}
	return nil
}

func (t *Type) taggedInteger(n int64) any {
	switch t.tag() {
	case "int.date":
		return time.Unix(n*secondsPerDay, 0).UTC()
	case "long.timestamp-millis":
		return time.UnixMilli(n).UTC()
	case "long.timestamp-micros":
		return time.UnixMicro(n).UTC()
	case "int.time-millis", "long.time-micros":
		return time.Duration(n) * t.time.Unit
	}
	return n
}
