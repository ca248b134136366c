package supervisor

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/tinylib/msgp/msgp"
)

// A frame is four bytes of length and a MessagePack array: [id, body] in a request, [id, body, error] in a response.
// The rest of the package works with JSON. The conversion goes token by token, because Go's maps would lose the order
// of a Python dict, and encoding/json would turn the float 1.0 into an integer.

const (
	maxFrame = 256 << 20
	maxDepth = 1000
)

var errFrameTooLarge = fmt.Errorf("an XCom or another value is larger than %d MiB: write the data to a table or a file, and pass its name", maxFrame>>20)

func readFrame(r io.Reader) ([]byte, error) {
	var size uint32
	if err := binary.Read(r, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	if size > maxFrame {
		return nil, errFrameTooLarge
	}
	frame := make([]byte, size)
	_, err := io.ReadFull(r, frame)
	return frame, err
}

func withLength(frame []byte) []byte {
	return append(binary.BigEndian.AppendUint32(make([]byte, 0, 4+len(frame)), uint32(len(frame))), frame...)
}

// decodeRequest returns the body of a request as JSON.
func decodeRequest(frame []byte) (id int64, body []byte, err error) {
	if _, frame, err = msgp.ReadArrayHeaderBytes(frame); err != nil {
		return 0, nil, err
	}
	if id, frame, err = msgp.ReadInt64Bytes(frame); err != nil {
		return 0, nil, err
	}
	body, _, err = appendJSON(nil, frame, 0)
	return id, body, err
}

// appendJSON converts the first value of in.
func appendJSON(out, in []byte, depth int) (_, rest []byte, err error) {
	var value any
	switch kind := msgp.NextType(in); {
	case depth > maxDepth:
		err = fmt.Errorf("a value has more than %d levels", maxDepth)
	case kind == msgp.MapType:
		n, rest, err := msgp.ReadMapHeaderBytes(in)
		return appendElements(out, rest, 2*int(n), "{,:}", depth, err)
	case kind == msgp.ArrayType:
		n, rest, err := msgp.ReadArrayHeaderBytes(in)
		return appendElements(out, rest, int(n), "[,,]", depth, err)
	case kind == msgp.ExtensionType || kind == msgp.TimeType:
		var t time.Time
		t, rest, err = msgp.ReadTimeBytes(in)
		value = t.UTC()
	case kind == msgp.BinType:
		err = errors.New("a value has bytes, which JSON cannot hold: decode them to a string")
	default:
		value, rest, err = msgp.ReadIntfBytes(in)
	}
	if err != nil {
		return nil, nil, err
	}
	f, isFloat := value.(float64)
	if math.IsNaN(f) || math.IsInf(f, 0) {
		return nil, nil, fmt.Errorf("a value has the number %v, which JSON cannot hold: replace it with None", f)
	}
	text, err := json.Marshal(value)
	if isFloat && !bytes.ContainsAny(text, ".e") {
		text = append(text, ".0"...)
	}
	return append(out, text...), rest, err
}

// appendElements converts n values after a header that was read with err. marks has the opening bracket, the
// separators before even and odd values, and the closing bracket.
func appendElements(out, in []byte, n int, marks string, depth int, err error) (_, rest []byte, _ error) {
	out = append(out, marks[0])
	for i := 0; i < n && err == nil; i++ {
		if i > 0 {
			out = append(out, marks[1+i%2])
		}
		start := len(out)
		out, in, err = appendJSON(out, in, depth+1)
		if err == nil && marks[0] == '{' && i%2 == 0 && out[start] != '"' { // as Python's json module writes such a key
			out = strconv.AppendQuote(out[:start], string(out[start:]))
		}
	}
	return append(out, marks[3]), in, err
}

func encodeResponse(id int64, body, failure any) ([]byte, error) {
	text, err := json.Marshal([]any{id, body, failure})
	if err != nil {
		return nil, err
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	return appendMsgpack(nil, d)
}

// appendMsgpack converts the next value of d.
func appendMsgpack(out []byte, d *json.Decoder) ([]byte, error) {
	token, err := d.Token()
	if err != nil {
		return nil, err
	}
	switch token := token.(type) {
	case json.Number:
		return appendNumber(out, string(token))
	case json.Delim:
		const array32, map32 = 0xdd, 0xdf
		header, n := len(out), uint32(0)
		out = append(out, array32, 0, 0, 0, 0)
		for ; d.More(); n++ {
			if out, err = appendMsgpack(out, d); err != nil {
				return nil, err
			}
		}
		if token == '{' {
			out[header], n = map32, n/2
		}
		binary.BigEndian.PutUint32(out[header+1:], n)
		_, err = d.Token()
		return out, err
	}
	return msgp.AppendIntf(out, token)
}

func appendNumber(out []byte, text string) ([]byte, error) {
	if strings.ContainsAny(text, ".eE") {
		f, err := strconv.ParseFloat(text, 64)
		return msgp.AppendFloat64(out, f), err
	}
	if i, err := strconv.ParseInt(text, 10, 64); err == nil {
		return msgp.AppendInt64(out, i), nil
	}
	u, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return nil, fmt.Errorf("the integer %.40s has more than 64 bits: pass it as a string", text)
	}
	return msgp.AppendUint64(out, u), nil
}
