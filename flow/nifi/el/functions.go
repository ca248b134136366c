package el

import (
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"golang.org/x/text/cases"
	"golang.org/x/text/language"

	"github.com/weirstream/weir/flow/nifi/jsondoc"
	"github.com/weirstream/weir/internal/clock"
)

// subjects are the functions that start an expression.
var subjects = map[string]*function{
	"literal": {takes: "S", run: pure(func(a values) any { return cmp.Or[any](a[0], "null") })},
	"now":     volatile(func() any { return clock.Wall().Now().Truncate(time.Millisecond) }),
	"random":  volatile(func() any { return int64(binary.BigEndian.Uint64(randomBytes()) >> 1) }),
	"UUID": volatile(func() any {
		b := randomBytes()
		b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
		return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
	}),
}

// methods are the functions that follow a colon.
var methods = map[string]*function{
	"isNull":  {takes: "X", run: pure(func(a values) any { return a[0] == nil })},
	"notNull": {takes: "X", run: pure(func(a values) any { return a[0] != nil })},
	"isEmpty": {takes: "S", run: pure(func(a values) any { return trim(a.text(0)) == "" })},
	"equals":  {takes: "xX", ifNull: false, run: pure(func(a values) any { return a[1] != nil && comparedText(a[0]) == comparedText(a[1]) })},
	"in":      {takes: "sS", ifNull: false, variadic: true, skips: isListed, run: pure(func(a values) any { return isListed(a) })},
	"not":     {takes: "B", run: not},

	"and":          {takes: "BB", run: pure(last), skips: func(a values) bool { return a[0] == any(false) }},
	"or":           {takes: "BB", run: pure(last), skips: func(a values) bool { return as[bool](a, 0) }},
	"replaceNull":  {takes: "SS", run: pure(last), skips: func(a values) bool { return a[0] != nil }},
	"replaceEmpty": {takes: "SS", run: pure(last), skips: func(a values) bool { return trim(a.text(0)) != "" }},
	"ifElse":       {takes: "BSS", run: pure(last), skips: func(a values) bool { return as[bool](a, 0) == (len(a) == 2) }},

	"gt": comparison(1), "ge": comparison(0, 1), "lt": comparison(-1), "le": comparison(-1, 0),
	"plus": arithmetic('+'), "minus": arithmetic('-'), "multiply": arithmetic('*'), "divide": arithmetic('/'), "mod": arithmetic('%'),

	"toString":  {takes: "s", run: pure(last)},
	"toNumber":  {takes: "i", run: pure(last)},
	"toDecimal": {takes: "n", run: pure(func(a values) any { return a.float(0) })},
	"toDate":    {takes: "xSS", optional: 2, run: toDate, check: checkDate(true)},
	"format":    {takes: "tsS", optional: 1, run: formatDate, check: checkDate(false)},

	"equalsIgnoreCase": predicate(strings.EqualFold),
	"contains":         predicate(strings.Contains),
	"startsWith":       predicate(strings.HasPrefix),
	"endsWith":         predicate(strings.HasSuffix),
	"find":             search("%s"),
	"matches":          search(`\A(?:%s)\z`),
	"indexOf":          position(strings.Index),
	"lastIndexOf":      position(strings.LastIndex),
	"length":           {takes: "S", run: pure(func(a values) any { return int64(length(a.text(0))) })},

	"toUpper":      mapping(nil, func(text string) string { return cases.Upper(language.Und).String(text) }),
	"toLower":      mapping(nil, func(text string) string { return cases.Lower(language.Und).String(text) }),
	"trim":         mapping(nil, trim),
	"append":       {takes: "SS", run: pure(func(a values) any { return a.text(0) + a.text(1) })},
	"prepend":      {takes: "SS", run: pure(func(a values) any { return a.text(1) + a.text(0) })},
	"replace":      {takes: "sss", run: func(a values) (any, error) { return Replace(a.text(0), a.text(1), a.text(2)) }},
	"replaceAll":   replaceMatches(-1),
	"replaceFirst": replaceMatches(1),
	"padLeft":      pad(true),
	"padRight":     pad(false),
	"repeat":       {takes: "si", ifNull: "", run: repeat},

	"substring":           {takes: "sii", optional: 1, ifNull: "", run: pure(substring)},
	"substringBefore":     cut("sS", strings.Index, true),
	"substringAfter":      cut("sS", strings.Index, false),
	"substringBeforeLast": cut("ss", strings.LastIndex, true),
	"substringAfterLast":  cut("ss", strings.LastIndex, false),
	"getDelimitedField":   {takes: "sisssB", optional: 4, ifNull: "", run: delimitedField, skips: hasNoField},

	"escapeCsv":    mapping("", escapeCSV),
	"unescapeCsv":  mapping("", unescapeCSV),
	"escapeJson":   mapping("", jsondoc.EscapeASCII),
	"unescapeJson": {takes: "s", ifNull: "", run: unescapeJSON},
	"escapeXml":    mapping("", escapeXML),
	"unescapeXml":  mapping("", unescapeXML),
	"urlEncode":    mapping(nil, urlEncode),
	"urlDecode":    {takes: "s", run: urlDecode},
	"base64Encode": mapping(nil, func(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }),
	"base64Decode": {takes: "s", run: base64Decode},
	"hash":         {takes: "ss", run: digest, check: compiles(algorithm)},

	"isJson":         {takes: "s", ifNull: false, run: pure(isJSON)},
	"jsonPath":       {takes: "Ss", run: readJSON, check: compiles(JSONPath)},
	"jsonPathDelete": editJSON("Ss", deleteValue),
	"jsonPathSet":    editJSON("SsX", setValue),
	"jsonPathAdd":    editJSON("SsX", addElement),
	"jsonPathPut":    editJSON("SssS", putMember),
}

func pure(f func(values) any) func(values) (any, error) {
	return func(a values) (any, error) { return f(a), nil }
}

// compiles returns the check that compiles the first argument if it is constant.
func compiles[T any](compile func(string) (T, error)) func(*Part, values) error {
	return func(_ *Part, constants values) (err error) {
		if constants[1] != nil {
			_, err = compile(textOf(constants[1]))
		}
		return err
	}
}

func volatile(value func() any) *function {
	return &function{run: pure(func(values) any { return value() }), check: func(p *Part, _ values) error {
		p.Volatile = true
		return nil
	}}
}

func randomBytes() []byte {
	b := make([]byte, 16)
	rand.Read(b) //nolint:errcheck // it never fails
	return b
}

// last returns the last value that was evaluated.
func last(a values) any {
	for a[len(a)-1] == (skipped{}) {
		a = a[:len(a)-1]
	}
	return a[len(a)-1]
}

func isListed(a values) bool { return slices.Contains(a[1:], a[0]) }

func not(a values) (any, error) {
	if a[0] == nil {
		return nil, errors.New("the subject is null")
	}
	return !as[bool](a, 0), nil
}

func comparedText(value any) string {
	if t, ok := value.(time.Time); ok {
		value = t.UnixMilli()
	}
	return textOf(value)
}

func (a values) float(i int) float64 {
	if n, ok := a[i].(int64); ok {
		return float64(n)
	}
	return as[float64](a, i)
}

// integers returns the two operands, if both are integers.
func (a values) integers() (x, y int64, ok bool) {
	x, first := a[0].(int64)
	y, second := a[1].(int64)
	return x, y, first && second
}

func comparison(orders ...int) *function {
	return &function{takes: "nN", ifNull: false, run: pure(func(a values) any {
		if x, y, ok := a.integers(); ok {
			return slices.Contains(orders, cmp.Compare(x, y))
		}
		x, y := a.float(0), a.float(1)
		return a[1] != nil && !math.IsNaN(x) && !math.IsNaN(y) && slices.Contains(orders, cmp.Compare(x, y))
	})}
}

func arithmetic(operator byte) *function {
	return &function{takes: "nN", run: func(a values) (any, error) {
		switch x, y, whole := a.integers(); {
		case a[1] == nil:
			return a[1], nil
		case !whole:
			return compute(operator, a.float(0), a.float(1), math.Mod), nil
		case y == 0 && (operator == '/' || operator == '%'):
			return nil, errors.New("division by zero")
		default:
			return compute(operator, x, y, func(x, y int64) int64 { return x % y }), nil
		}
	}}
}

func compute[T int64 | float64](operator byte, x, y T, remainder func(x, y T) T) T {
	switch operator {
	case '+':
		return x + y
	case '-':
		return x - y
	case '*':
		return x * y
	case '/':
		return x / y
	}
	return remainder(x, y)
}
