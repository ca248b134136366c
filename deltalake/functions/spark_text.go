package functions

import (
	"bytes"
	"cmp"
	"encoding/base64"
	bin "encoding/binary"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/text/cases"
	"golang.org/x/text/language"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/deltalake/expr"
)

func (s set) sparkText() {
	s.kernel("levenshtein", "ss?i", long, func(c *expr.Call) error {
		n := editDistance(bytes.Runes(c.Text(0)), bytes.Runes(c.Text(1)))
		if c.Len() == 3 && n > c.Int(2) {
			n = -1
		}
		return c.SetInt(n)
	})
	s.kernel("find_in_set", "ss", long, func(c *expr.Call) error {
		return c.SetInt(int64(slices.Index(strings.Split(string(c.Text(1)), ","), string(c.Text(0))) + 1))
	})
	s.kernel("initcap", "s", text, func(c *expr.Call) error {
		if utf8.RuneCount(c.Text(0)) == len(c.Text(0)) {
			return initcap(c)
		}
		for word := range bytes.SplitAfterSeq(cases.Lower(language.Und).Bytes(c.Text(0)), space) { // one letter may become several
			first, _ := prefix(word, 1)
			c.Out = append(append(c.Out, cases.Title(language.Und).Bytes(first)...), word[len(first):]...)
		}
		return c.SetText(nil)
	})
	s.kernel("soundex", "s", text, func(c *expr.Call) error { return c.SetText(soundex(c.Text(0))) })
	s.kernel("luhn_check", "s", boolean, func(c *expr.Call) error {
		digits, rest := spark.LeadingDigits(string(c.Text(0)))
		sum := 0
		for i := range len(digits) {
			n := int(digits[len(digits)-1-i]-'0') << (i % 2)
			sum += n/10 + n%10
		}
		return c.SetBool(digits != "" && rest == "" && sum%10 == 0)
	})
	s.kernel("is_valid_utf8", "s", boolean, func(c *expr.Call) error { return c.SetBool(utf8.Valid(c.Text(0))) })
	s.kernel("bin", "i", text, func(c *expr.Call) error { return c.SetText(strconv.AppendUint(nil, uint64(c.Int(0)), 2)) })
	s.kernel("conv", "sii", text, convertBase)
	s.kernel("checked_unbase64", "s", binary, func(c *expr.Call) (err error) {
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
	})
	s.kernel("encode", "ss", binary, encodeText)
	s.kernel("decode", "ss", text, decodeText)
	s.kernel("parse_url", "ss?s", text, parseURL)
	s.cells("mask", "xoooo", mask)
	s.cells("raise_error", "o", func(_ *column.Vector, a []cell) error { return errors.New(string(appendDisplay(nil, a[0]))) })
}

func editDistance(a, b []rune) int64 {
	costs := make([]int64, len(b)+1)
	for k := range costs {
		costs[k] = int64(k)
	}
	for _, x := range a {
		diagonal := costs[0]
		costs[0]++
		for k, y := range b {
			if x != y {
				diagonal++
			}
			diagonal, costs[k+1] = costs[k+1], min(diagonal, costs[k]+1, costs[k+1]+1)
		}
	}
	return costs[len(b)]
}

// soundex returns a text as it is unless it starts with an ASCII letter.
func soundex(text []byte) []byte {
	const codes = "0123012-02245501262301-202" // H and W do not separate equal codes
	if len(text) == 0 || text[0]&^0x20-'A' >= 26 {
		return text
	}
	out, last := []byte{text[0] &^ 0x20}, byte(0)
	for i, b := range text {
		code := byte('0')
		if letter := b&^0x20 - 'A'; letter < 26 {
			code = codes[letter]
		}
		if i > 0 && code > '0' && code != last {
			out = append(out, code)
		}
		if code != '-' {
			last = code
		}
	}
	return append(out, "000"...)[:4]
}

// convertBase reads digits up to the first invalid one. The result is unsigned, unless its base is negative.
func convertBase(c *expr.Call) error {
	text, from, to := strings.Trim(string(c.Text(0)), " "), c.Int(1), max(c.Int(2), -c.Int(2))
	if text == "" || min(from, to) < 2 || max(from, to) > 36 {
		return c.SetNull()
	}
	text, negative := strings.CutPrefix(strings.ToLower(text), "-")
	invalid := strings.TrimLeft(text, "0123456789abcdefghijklmnopqrstuvwxyz"[:from])
	n, err := strconv.ParseUint("0"+text[:len(text)-len(invalid)], int(from), 64)
	switch signed := c.Int(2) < 0; {
	case err != nil:
		return fmt.Errorf("%s overflows 64 bits", text)
	case signed && n > math.MaxInt64:
		c.Out, n = append(c.Out, '-'), -n
	case signed && negative:
		c.Out = append(c.Out, '-')
	case negative && n > math.MaxInt64:
		n = math.MaxUint64
	case negative:
		n = -n
	}
	return c.SetText(bytes.ToUpper(strconv.AppendUint(nil, n, int(to))))
}

// mask replaces upper-case letters, lower-case letters, digits and other UTF-16 units, unless the replacement is null.
func mask(out *column.Vector, a []cell) error {
	if slices.ContainsFunc(a[1:], func(c cell) bool { return !c.null() && utf8.RuneCountInString(c.text()) != 1 }) {
		return errors.New("each replacement must be one character or null")
	}
	var b strings.Builder
	for _, r := range a[0].text() {
		with := a[1+slices.Index([]bool{unicode.IsUpper(r), unicode.IsLower(r), unicode.IsDigit(r), true}, true)]
		if with.null() {
			b.WriteRune(r)
		} else {
			b.WriteString(strings.Repeat(with.text(), utf16.RuneLen(r)))
		}
	}
	return putText(out, b.String())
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
		return set, fmt.Errorf("the character set %q is not supported: use UTF-8, US-ASCII, ISO-8859-1, UTF-16, UTF-16BE or UTF-16LE", name)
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
	urlParts = regexp.MustCompile(`^(?:(?P<PROTOCOL>[a-zA-Z][a-zA-Z0-9+.-]*):)?(?://(?P<AUTHORITY>[^/?#]+)?)?` +
		`(?P<FILE>(?P<PATH>[^?#\[\]]*)(?:\?(?P<QUERY>[^#]*))?)(?:#(?P<REF>[^#]*))?$`)
	urlServer = regexp.MustCompile(`^(?i)(?:(?P<USERINFO>[^@]*)@)?(?P<HOST>\[[0-9a-f:.]+\]|\d{1,3}(?:\.\d{1,3}){3}|[a-z0-9](?:[a-z0-9-]*[a-z0-9])?\.?|` +
		`(?:[a-z0-9](?:[a-z0-9-]*[a-z0-9])?\.)+[a-z](?:[a-z0-9-]*[a-z0-9])?\.?)(?::\d*)?$`)
	urlInvalid = regexp.MustCompile("[\\p{Cc}\\pZ\"<>\\\\^`{|}]|%[[:xdigit:]]?(?:[^[:xdigit:]]|$)|^[^/?#:]*:(?://)?$")
)

func parseURL(c *expr.Call) error {
	text, part, form := c.Text(0), string(c.Text(1)), urlParts
	m := form.FindSubmatch(append([]byte{}, text...))
	if m == nil || urlInvalid.Match(text) {
		return fmt.Errorf("%.80q is not a URL; try_parse_url is null there", text)
	}
	protocol := m[form.SubexpIndex("PROTOCOL")]
	if opaque := protocol != nil && text[len(protocol)+1] != '/'; opaque && part != "PROTOCOL" && part != "REF" || c.Len() == 3 && part != "QUERY" {
		return c.SetNull()
	}
	if urlServer.SubexpIndex(part) > 0 {
		m, form = urlServer.FindSubmatch(m[form.SubexpIndex("AUTHORITY")]), urlServer
	}
	at := form.SubexpIndex(cmp.Or(part, "-"))
	if m == nil || at < 0 || m[at] == nil {
		return c.SetNull()
	}
	if c.Len() == 2 {
		return c.SetText(m[at])
	}
	key, err := expr.Prepare(c, 2, func(key string) (*searcher, error) { return newSearcher("(&|^)" + key + "=([^&]*)") })
	if err != nil {
		return err
	}
	if value, ok := key.group(m[at], 2); ok {
		return c.SetText(value)
	}
	return c.SetNull()
}
