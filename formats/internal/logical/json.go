package logical

import (
	"encoding/base64"
	"errors"
	"math"
	"strconv"
	"unicode/utf8"

	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/formats/jsoncodec"
)

// AppendComma appends a comma unless the object or array is still empty.
func AppendComma(dst []byte) []byte {
	if last := dst[len(dst)-1]; last == '{' || last == '[' {
		return dst
	}
	return append(dst, ',')
}

// AppendName appends the name of a member, after a comma if one is needed.
func AppendName(dst []byte, name string) []byte {
	return append(jsoncodec.AppendString(AppendComma(dst), name), ':')
}

// AppendText appends a string, which must be UTF-8.
func AppendText(dst []byte, text string) ([]byte, error) {
	if !utf8.ValidString(text) {
		return dst, errors.New(cell.NotUTF8([]byte(text)))
	}
	return jsoncodec.AppendString(dst, text), nil
}

// AppendBytes appends bytes in Base64.
func AppendBytes(dst, b []byte) []byte {
	return append(base64.StdEncoding.AppendEncode(append(dst, '"'), b), '"')
}

// AppendFloat appends a number of 32 or 64 bits.
func AppendFloat(dst []byte, f float64, bits int) []byte {
	switch {
	case math.IsNaN(f):
		return append(dst, `"NaN"`...)
	case math.IsInf(f, 1):
		return append(dst, `"Infinity"`...)
	case math.IsInf(f, -1):
		return append(dst, `"-Infinity"`...)
	case f == math.Trunc(f) && math.Abs(f) < 1e15: // with a point, so that nobody takes it for an integer
		return strconv.AppendFloat(dst, f, 'f', 1, bits)
	}
	return strconv.AppendFloat(dst, f, 'g', -1, bits)
}
