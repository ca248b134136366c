package search

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
)

// This file searches decoded content: the cells of Parquet files, JSON and other text. A text is searched as it is, and
// then again as what it may encode.

// A place is where in a file some content is.
type place struct {
	column     string // with dots for nested fields
	ownNumbers bool   // numbers are Weir's bookkeeping, and no values of users
}

// below returns the place of a field.
func (p place) below(field string) place {
	switch {
	case p.ownNumbers && (field == "minValues" || field == "maxValues" || strings.HasPrefix(field, "partitionValues")):
		return place{} // the fields below are the table's columns
	case p.ownNumbers: // the names of such fields would mean nothing to users
		return p
	case p.column != "":
		field = p.column + "." + field
	}
	return place{column: field}
}

// vector searches all cells of a column.
func (s *fileSearch) vector(v *column.Vector, at place) {
	report := s.in(at.column)
	var text []byte
	kind := v.Type.Kind
	switch {
	case v.Type.IsVariant():
		for i := range v.Len {
			x, ok, err := v.VariantAt(i)
			if err != nil {
				s.opaque(at.column, "it has a damaged variant")
			} else if ok {
				s.cell([]byte(x.String()), at)
			}
		}
	case kind == column.KindStruct:
		for i, child := range v.Children {
			s.vector(child, at.below(v.Type.Fields[i].Name))
		}
	case kind == column.KindList || kind == column.KindMap:
		for _, child := range v.Children {
			s.vector(child, at)
		}
	case kind == column.KindString || kind == column.KindBinary:
		for i := range v.Len {
			if !v.Null(i) {
				s.cell(v.Bytes(i), at)
			}
		}
	case at.ownNumbers || kind == column.KindBoolean || kind == column.KindDate ||
		kind == column.KindTimestamp || kind == column.KindTimestampNTZ:
	default:
		for i := range v.Len {
			if v.Null(i) {
				continue
			}
			text = appendNumber(text[:0], column.ScalarAt(v, i), kind)
			s.finder.Number(text, report)
		}
	}
}

// appendNumber appends a number, or nothing if it has a fraction in floating point, which no identity has.
func appendNumber(dst []byte, n column.Scalar, kind column.Kind) []byte {
	switch {
	case kind != column.KindFloat && kind != column.KindDouble:
		return n.AppendText(dst)
	case n.Real != float64(int64(n.Real)):
		return dst
	}
	return append(strconv.AppendInt(dst, int64(n.Real), 10), ".0"...)
}

// cell searches one string or binary value.
func (s *fileSearch) cell(value []byte, at place) {
	if !isText(value) {
		if s.finder.HasSmallNumbers() && !at.ownNumbers {
			s.opaque(at.column, "it has binary values, in which a small number cannot be told from other bytes")
		}
		s.encoded(value, at)
		return
	}
	// The statistics in a Delta log are JSON within a string, and count rows too.
	if at.ownNumbers && bytes.HasPrefix(value, []byte(`{"numRecords"`)) && s.json(value, at) {
		return
	}
	s.finder.Value(value, s.in(at.column))
	s.base64(value, at)
}

// encoded searches bytes that may be compressed. They often only look so, and are then searched as they are.
func (s *fileSearch) encoded(data []byte, at place) {
	if s.stream(bytes.NewReader(data), "", at) != nil {
		s.finder.Packed(data, s.in(at.column))
	}
}

// document searches a block of a text file, as JSON where it is that.
func (s *fileSearch) document(data []byte, at place) {
	if s.depth > 1 && at.column != "" { // it was in a cell, whose column says more than its own fields would
		s.text(data, at)
		return
	}
	if s.json(data, at) {
		return
	}
	for line := range bytes.Lines(data) {
		if !s.json(line, at) {
			s.text(line, at)
		}
	}
}

func (s *fileSearch) text(data []byte, at place) {
	s.finder.Words(data, s.in(at.column))
	s.base64(data, at)
}

// base64 searches what a text has in Base64: all of it, a line, or a quoted string. JSON has bytes so.
func (s *fileSearch) base64(text []byte, at place) {
	const shortest = 8
	for part := range bytes.FieldsFuncSeq(text, func(r rune) bool { return r == '"' || r == '\n' || r == '\\' }) {
		if len(part) < shortest || len(part)%4 != 0 || isHex(part) {
			continue
		}
		data, err := base64.StdEncoding.Strict().AppendDecode(nil, part)
		if err == nil {
			s.encoded(data, at)
		}
	}
}

// isHex reports whether a text is a checksum or a number. It would decode to random bytes.
func isHex(text []byte) bool { return len(bytes.TrimLeft(text, "0123456789abcdef")) == 0 }

// json searches a JSON object or array field by field. It reports false, and does nothing, if the text is none.
func (s *fileSearch) json(text []byte, at place) bool {
	text = bytes.TrimSpace(text)
	if len(text) == 0 || text[0] != '{' && text[0] != '[' || !json.Valid(text) {
		return false
	}
	tokens := json.NewDecoder(bytes.NewReader(text))
	tokens.UseNumber()
	s.jsonValue(tokens, at)
	return true
}

// jsonValue searches the next value. It reads tokens and not maps, which would drop a repeated field.
func (s *fileSearch) jsonValue(tokens *json.Decoder, at place) {
	token, _ := tokens.Token() // the text is valid
	switch token := token.(type) {
	case string:
		s.cell([]byte(token), at)
	case json.Number:
		if !at.ownNumbers {
			s.finder.Number([]byte(token), s.in(at.column))
		}
	case json.Delim:
		for tokens.More() {
			below := at
			if token == '{' {
				name, _ := tokens.Token()
				s.finder.Words([]byte(name.(string)), s.in(at.column))
				below = at.below(name.(string))
			}
			s.jsonValue(tokens, below)
		}
		_, _ = tokens.Token() // the closing bracket
	}
}
