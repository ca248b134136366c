package dialect

import (
	"bytes"
	"cmp"
	"encoding/base64"
	bin "encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/regex"
)

func encodingFunctions() []*function {
	return []*function{{
		names: "base64", args: "data bytes", returns: text, nulls: nullIfAny,
		doc: "Encodes as Base64, in lines of 76 characters.", example: "base64('Spark')",
		kernel: ofScalars("s", text, base64Row),
	}, {
		names: "to_base64", args: "data bytes", returns: text, nulls: nullIfAny,
		doc: "Encodes as Base64, in one line.", example: "to_base64('Spark')",
		kernel: perRow("s", text, func(c *expr.Call) error {
			c.Out = base64.StdEncoding.AppendEncode(c.Out, c.Text(0))
			return c.SetText(nil)
		}),
		notInSpark: "to_base64",
	}, {
		names: "unbase64", args: "str string", returns: binary, nulls: nullIfAny,
		doc: "Decodes Base64.", example: "unbase64('U3Bhcms=')",
		kernel:  ofScalars("s", binary, unbase64Row),
		bind:    func(c *call) value { return apply("mime_unbase64", binary, c.args...) },
		kernels: kernels{"mime_unbase64": perRow("s", binary, mimeUnbase64)},
	}, {
		names: "from_base64", args: "str string", returns: text, nulls: nullIfAny,
		doc: "Decodes Base64 to a string.", example: "from_base64('U3Bhcms=')",
		bind:       callKernel("unbase64"),
		notInSpark: "from_base64",
	}, {
		names: "hex", args: "x any", returns: text, nulls: nullIfAny,
		doc: "Returns the hexadecimal digits of an integer, a string or a binary value.", example: "hex(255)",
		bind: func(c *call) value {
			if isNumber(c.args[0].t) {
				c.args[0] = c.argument(c.name, c.args[0], 'i')
			} else {
				c.args[0] = c.argument(c.name, c.args[0], 'b')
			}
			return apply(c.name, text, c.args...)
		},
		kernel: ofScalars("x", text, func(a []column.Scalar) (column.Scalar, error) {
			if a[0].Kind == column.IntScalar {
				return column.TextOf(fmt.Sprintf("%X", uint64(a[0].Int))), nil
			}
			return column.TextOf(fmt.Sprintf("%X", a[0].Text())), nil
		}),
	}, {
		names: "unhex", args: "str string", returns: binary,
		doc: "Decodes hexadecimal digits.", example: "unhex('4142')",
		bind:   func(c *call) value { return c.as("try_to_binary", c.args...) },
		kernel: ofScalars("s", binary, unhexRow),
	}, {
		names: "to_binary", args: "str string, [format string]", returns: binary, nulls: func(c *call, _ *column.Type) nulls {
			return nulls{never: len(c.args) == 2 && noneNull(c.args) && c.binaryEncoding() == "base64"}
		},
		doc: "Decodes 'hex', which is the default, 'base64' or 'utf-8'.", example: "to_binary('4142')",
		bind: func(c *call) value {
			c.orElse(1, textLiteral("hex"))
			if c.isNullConstant(1) {
				return null(binary)
			}
			if encoding := c.binaryEncoding(); encoding != "" {
				return apply(map[string]string{"hex": "unhex", "base64": "checked_unbase64"}[encoding], binary, c.args[0])
			}
			return cast(c.args[0], binary)
		},
		kernels: kernels{"checked_unbase64": perRow("s", binary, checkedUnbase64Row)},
	}, {
		names: "try_to_binary", args: "str string, [format string]", returns: binary,
		doc: "Is to_binary, but null where that fails.", example: "try_to_binary('zz')",
		bind: (*call).triedByFormat,
	}, {
		names: "encode", args: "str string, charset string", returns: binary,
		doc: "Encodes a string in a character set.", example: "encode('ab', 'US-ASCII')",
		kernel: perRow("ss", binary, encodeText),
	}, {
		names: "decode", args: "x any, charset_or_case any...", result: "string or common type", nulls: nullsOfDecoded,
		doc:     "Decodes bytes in a character set, or with more arguments picks the result that follows the match of x.",
		example: "decode(2, 1, 'a', 2, 'b')",
		bind:    (*call).decode,
		kernel:  perRow("ss", text, decodeText),
	}, {
		names: "is_valid_utf8", args: "str string", returns: boolean,
		doc: "Tests whether a string is valid UTF-8.", example: "is_valid_utf8('é')",
		kernel: perRow("s", boolean, func(c *expr.Call) error { return c.SetBool(utf8.Valid(c.Text(0))) }),
	}, {
		names: "make_valid_utf8", args: "str string", returns: text,
		doc: "Replaces each invalid sequence of UTF-8 by U+FFFD.", example: "hex(make_valid_utf8(X'61FF'))",
		kernel: perRow("s", text, makeValidUTF8),
	}, {
		names: "validate_utf8", args: "str string", returns: text,
		doc: "Returns a string that is valid UTF-8, and fails for any other.", example: "validate_utf8('é')",
		bind: func(c *call) value { return apply("decode", text, c.args[0], textLiteral("UTF-8")) },
	}, {
		names: "try_validate_utf8", args: "str string", returns: text,
		doc: "Is validate_utf8, but null where that fails.", example: "try_validate_utf8(X'FF')",
		bind: (*call).tried,
	}, {
		names: "url_encode", args: "str string", returns: text,
		doc: "Encodes a string for a URL's query.", example: "url_encode('a b&c')",
		kernel: ofScalars("s", text, func(a []column.Scalar) (column.Scalar, error) {
			t := url.QueryEscape(a[0].Str)
			return column.TextOf(strings.NewReplacer("%2A", "*", "~", "%7E").Replace(t)), nil
		}),
	}, {
		names: "url_decode", args: "str string", returns: text,
		doc: "Decodes a string of a URL's query.", example: "url_decode('a+b%26c')",
		kernel: ofScalars("s", text, func(a []column.Scalar) (column.Scalar, error) {
			t, err := url.QueryUnescape(a[0].Str)
			return column.TextOf(t), err
		}),
	}, {
		names: "try_url_decode", args: "str string", returns: text,
		doc: "Is url_decode, but null where that fails.", example: "try_url_decode('%')",
		bind: (*call).tried,
	}, {
		names: "parse_url", args: "url text, part string, [key string]", returns: text,
		doc: "Returns a part of a URL, such as HOST, PATH or QUERY.", example: "parse_url('/p?q=1', 'QUERY', 'q')",
		bind:   (*call).lenient,
		kernel: perRow("ss?s", text, parseURL),
	}, {
		names: "try_parse_url", args: "url text, part string, [key string]", returns: text,
		doc: "Is parse_url, but null where that fails.", example: "try_parse_url('a b', 'HOST')",
		bind: (*call).tried,
	}}
}

// decode reads bytes in a character set, or with more arguments is a CASE in which null equals null.
func (c *call) decode() value {
	if len(c.args) == 2 {
		return apply(c.name, text, c.argument(c.name, c.args[0], 'b'), c.argument(c.name, c.args[1], 's'))
	}
	var tests, results []value
	rest := c.args[1:]
	for ; len(rest) > 1; rest = rest[2:] {
		tests, results = append(tests, c.compare(c.x, "<=>", c.repeatable(c.args[0]), rest[0])), append(results, rest[1])
	}
	return c.choose(c.name, tests, append(results, append(rest, c.as("string", null(text)))[0]))
}

// binaryEncoding returns the function that the second argument names, or nothing for UTF-8.
func (c *call) binaryEncoding() string {
	name := strings.ToLower(strings.TrimSpace(c.word(1)))
	function, ok := map[string]string{"hex": "hex", "base64": "base64", "utf-8": "",
		"utf8": ""}[name]
	if !ok {
		c.fail(c.args[1].at, InvalidConstant, "the format of binary values is 'hex', 'base64' or 'utf-8'")
	}
	return function
}

// A charset has units of one byte up to a limit, or those of UTF-16. The zero charset is UTF-8.
type charset struct {
	limit        rune
	wide         bool
	littleEndian bool
	marked       bool // a text starts with a byte order mark
}

var charsets = map[string]charset{
	"UTF-8": {}, "US-ASCII": {limit: 0x7f}, "ISO-8859-1": {limit: 0xff},
	"UTF-16": {wide: true, marked: true}, "UTF-16BE": {wide: true}, "UTF-16LE": {wide: true, littleEndian: true},
}

func charsetOf(name string) (charset, error) {
	set, ok := charsets[strings.ToUpper(name)]
	if !ok {
		return set, fmt.Errorf("the character set %q is not supported: use UTF-8, US-ASCII, ISO-8859-1, "+
			"UTF-16, UTF-16BE or UTF-16LE", name)
	}
	return set, nil
}

func encodeText(c *expr.Call) error {
	set, err := expr.Prepare(c, 1, charsetOf)
	switch {
	case err != nil:
		return err
	case set == charset{} || len(c.Text(0)) == 0:
		return c.SetText(c.Text(0))
	case set.marked:
		c.Out = append(c.Out, 0xfe, 0xff)
	}
	for _, unit := range utf16.Encode(bytes.Runes(c.Text(0))) {
		switch {
		case set.littleEndian:
			c.Out = bin.LittleEndian.AppendUint16(c.Out, unit)
		case set.wide:
			c.Out = bin.BigEndian.AppendUint16(c.Out, unit)
		case rune(unit) > set.limit:
			return fmt.Errorf("%s cannot hold %.80q", c.Text(1), c.Text(0))
		default:
			c.Out = append(c.Out, byte(unit))
		}
	}
	return c.SetText(nil)
}

func decodeText(c *expr.Call) error {
	set, err := expr.Prepare(c, 1, charsetOf)
	if err != nil {
		return err
	}
	data, valid := c.Text(0), true
	switch {
	case set == charset{}:
		c.Out, valid = append(c.Out, data...), utf8.Valid(data)
	case set.wide:
		var order bin.ByteOrder = bin.BigEndian
		if set.littleEndian || set.marked && bytes.HasPrefix(data, []byte{0xff, 0xfe}) {
			order = bin.LittleEndian
		}
		var units []uint16
		for i := 0; i+1 < len(data); i += 2 {
			if unit := order.Uint16(data[i:]); i > 0 || !set.marked || unit != 0xfeff {
				units = append(units, unit)
			}
		}
		runes := utf16.Decode(units)
		c.Out, valid = append(c.Out, string(runes)...), len(data)%2 == 0 && slices.Equal(utf16.Encode(runes), units)
	default:
		for _, b := range data {
			c.Out, valid = utf8.AppendRune(c.Out, rune(b)), valid && rune(b) <= set.limit
		}
	}
	if !valid {
		return fmt.Errorf("%.80q is not valid %s", data, c.Text(1))
	}
	return c.SetText(nil)
}

// The groups of these expressions have the names of the parts of parse_url. Package url would decode the parts, and
// accepts more than Java's URI.
var (
	urlParts = regex.Lazy(`^(?:(?P<PROTOCOL>[a-zA-Z][a-zA-Z0-9+.-]*):)?(?://(?P<AUTHORITY>[^/?#]+)?)?` +
		`(?P<FILE>(?P<PATH>[^?#\[\]]*)(?:\?(?P<QUERY>[^#]*))?)(?:#(?P<REF>[^#]*))?$`)
	urlServer = regex.Lazy(`^(?i)(?:(?P<USERINFO>[^@]*)@)?(?P<HOST>\[[0-9a-f:.]+\]|\d{1,3}(?:\.\d{1,3}){3}|` +
		`[a-z0-9](?:[a-z0-9-]*[a-z0-9])?\.?|` +
		`(?:[a-z0-9](?:[a-z0-9-]*[a-z0-9])?\.)+[a-z](?:[a-z0-9-]*[a-z0-9])?\.?)(?::\d*)?$`)
	urlInvalid = regex.Lazy("[\\p{Cc}\\pZ\"<>\\\\^`{|}]|%[[:xdigit:]]?(?:[^[:xdigit:]]|$)|^[^/?#:]*:(?://)?$")
)

func parseURL(c *expr.Call) error {
	text, part, form := c.Text(0), string(c.Text(1)), urlParts()
	m := form.FindSubmatch(append([]byte{}, text...))
	if m == nil || urlInvalid().Match(text) {
		return fmt.Errorf("%.80q is not a URL; try_parse_url is null there", text)
	}
	protocol := m[form.SubexpIndex("PROTOCOL")]
	if opaque := protocol != nil && text[len(protocol)+1] != '/'; opaque && part != "PROTOCOL" && part != "REF" ||
		c.Len() == 3 && part != "QUERY" {
		return c.SetNull()
	}
	if urlServer().SubexpIndex(part) > 0 {
		m, form = urlServer().FindSubmatch(m[form.SubexpIndex("AUTHORITY")]), urlServer()
	}
	at := form.SubexpIndex(cmp.Or(part, "-"))
	if m == nil || at < 0 || m[at] == nil {
		return c.SetNull()
	}
	if c.Len() == 2 {
		return c.SetText(m[at])
	}
	key, err := expr.Prepare(c, 2, func(key string) (*regex.Searcher, error) {
		return regex.NewSearcher("(&|^)" + key + "=([^&]*)")
	})
	if err != nil {
		return err
	}
	if value, ok := key.Group(m[at], 2); ok {
		return c.SetText(value)
	}
	return c.SetNull()
}

func base64Row(a []column.Scalar) (column.Scalar, error) {
	t := base64.StdEncoding.EncodeToString([]byte(a[0].Str))
	var lines []string
	for ; len(t) > 76; t = t[76:] { // as in mails, and in Spark
		lines = append(lines, t[:76])
	}
	return column.TextOf(strings.Join(append(lines, t), "\r\n")), nil
}

func unbase64Row(a []column.Scalar) (column.Scalar, error) {
	raw, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(a[0].Str, "=\r\n"))
	if err != nil {
		return a[0], fmt.Errorf("the text is no base64: %w", err)
	}
	return column.TextOf(string(raw)), nil
}

func unhexRow(a []column.Scalar) (column.Scalar, error) {
	t := a[0].Str
	if len(t)%2 == 1 {
		t = "0" + t
	}
	raw, err := hex.DecodeString(t)
	if err != nil {
		return a[0], errors.New("the text has other signs than hexadecimal digits")
	}
	return column.TextOf(string(raw)), nil
}

func checkedUnbase64Row(c *expr.Call) (err error) {
	text, encoding := bytes.Join(bytes.Fields(c.Text(0)), nil), base64.RawStdEncoding
	if bytes.HasSuffix(text, []byte("=")) {
		encoding = base64.StdEncoding
		if padding := c.Text(0)[bytes.IndexByte(c.Text(0), '='):]; len(bytes.Trim(padding, "=")) > 0 {
			return errors.New("the text goes on after its padding")
		}
	}
	c.Out, err = encoding.AppendDecode(c.Out, text)
	if err != nil {
		return err
	}
	return c.SetText(nil)
}

func makeValidUTF8(c *expr.Call) error {
	for rest := c.Text(0); len(rest) > 0; {
		r, size := utf8.DecodeRune(rest)
		for size < len(rest) && !utf8.FullRune(rest[:size+1]) { // the start of a character counts once
			size++
		}
		c.Out, rest = utf8.AppendRune(c.Out, r), rest[size:]
	}
	return c.SetText(nil)
}

// mimeUnbase64 skips the characters that Base64 lacks.
func mimeUnbase64(c *expr.Call) (err error) {
	kept := slices.DeleteFunc(slices.Clone(c.Text(0)), func(b byte) bool {
		return b|0x20-'a' >= 26 && b-'0' > 9 && b != '+' && b != '/' && b != '='
	})
	digits := bytes.TrimRight(kept, "=")
	c.Out, err = base64.RawStdEncoding.AppendDecode(c.Out, digits)
	if padding := len(kept) - len(digits); err != nil || padding > 0 && padding+len(digits)%4 < 4 {
		return fmt.Errorf("%.80q is not valid Base64; try_to_binary is null there", c.Text(0))
	}
	return c.SetText(nil)
}
