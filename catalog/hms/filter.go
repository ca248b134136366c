package hms

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/catalog/hive"
)

// The metastore's filters are not SQL: strings have no escapes, dates need no quotes, no name is reserved, and LIKE
// takes . and .* as its wildcards.
var filterToken = regexp.MustCompile("\"[^\"]*\"|'[^']*'|`[^`]*`" + `|[-\pL\pN_]+|<=|>=|<>|!=|\S`)

const (
	maxFilterBytes = 1 << 20
	maxFilterDepth = 2000 // Spark nests each OR
)

// comparisons has the results of cmp.Compare for which each operator is true.
var comparisons = map[string][]int{"=": {0}, "!=": {-1, 1}, "<>": {-1, 1}, "<": {-1}, "<=": {-1, 0}, ">": {1}, ">=": {0, 1}}

type filter = func(values []string) bool

type filterParser struct {
	tokens []string
	keys   []Struct
	depth  int
	err    error
}

// parseFilter reads a filter on partition columns, such as day >= "2026-01-01" and (shop = 1 or shop = 2).
func parseFilter(text string, keys []Struct) (filter, error) {
	if len(text) > maxFilterBytes {
		return nil, fmt.Errorf("the partition filter has more than %d bytes", maxFilterBytes)
	}
	p := &filterParser{tokens: filterToken.FindAllString(text, -1), keys: keys}
	if len(p.tokens) == 0 {
		return nil, nil
	}
	f := p.or()
	if len(p.tokens) > 0 {
		p.fail("AND or OR")
	}
	return f, p.err
}

func (p *filterParser) fail(want string) {
	if p.err == nil {
		p.err = fmt.Errorf("the partition filter has %.40q where %s belongs", p.peek(), want)
	}
	p.tokens = nil
}

func (p *filterParser) peek() string {
	if len(p.tokens) == 0 {
		return ""
	}
	return p.tokens[0]
}

func (p *filterParser) accept(token string) bool {
	ok := len(p.tokens) > 0 && strings.EqualFold(p.tokens[0], token)
	if ok {
		p.tokens = p.tokens[1:]
	}
	return ok
}

func (p *filterParser) expect(token string) {
	if !p.accept(token) {
		p.fail(token)
	}
}

// joined reads items with a separator. The result is decisive if that of any item is.
func (p *filterParser) joined(separator string, decisive bool, item func() filter) filter {
	items := []filter{item()}
	for p.accept(separator) {
		items = append(items, item())
	}
	return func(values []string) bool {
		return slices.ContainsFunc(items, func(f filter) bool { return f(values) == decisive }) == decisive
	}
}

func (p *filterParser) or() filter {
	return p.joined("OR", true, func() filter { return p.joined("AND", false, p.term) })
}

func (p *filterParser) key() int {
	i := slices.IndexFunc(p.keys, func(key Struct) bool {
		return strings.EqualFold(key.Str(hive.ColumnName), strings.Trim(p.peek(), "`"))
	})
	if i >= 0 {
		p.accept(p.peek())
	}
	return i
}

func (p *filterParser) term() filter {
	if len(p.tokens) > 2 && p.tokens[0] == "(" && p.tokens[2] == ")" { // (day) IN …
		p.tokens[2], p.tokens = p.tokens[1], p.tokens[2:]
	}
	if p.depth < maxFilterDepth && p.accept("(") {
		p.depth++
		f := p.or()
		p.depth--
		p.expect(")")
		return f
	}
	key := p.key()
	if key < 0 { // the value comes first
		value, signs := p.value("a partition column"), p.operator()
		for i := range signs {
			signs[i] = -signs[i]
		}
		return p.compare(p.key(), signs, value)
	}
	if p.accept("NOT") {
		f := p.test(key)
		return func(values []string) bool { return !f(values) }
	}
	return p.test(key)
}

// test reads what follows a column.
func (p *filterParser) test(key int) filter {
	against := func(op string) filter { return p.compare(key, comparisons[op], p.value("a value")) }
	switch {
	case p.accept("LIKE"):
		pattern := strings.NewReplacer(`\.\*`, ".*", `\.`, ".").Replace(regexp.QuoteMeta(p.value("a pattern")))
		re, err := regexp.Compile("(?s)^" + pattern + "$")
		p.err = cmp.Or(p.err, err)
		return func(values []string) bool { return re.MatchString(values[key]) }
	case p.accept("BETWEEN"):
		low := against(">=")
		p.expect("AND")
		high := against("<=")
		return func(values []string) bool { return low(values) && high(values) }
	case p.accept("IN"):
		p.expect("(")
		defer p.expect(")")
		return p.joined(",", true, func() filter { return against("=") })
	}
	return p.compare(key, p.operator(), p.value("a value"))
}

func (p *filterParser) operator() []int {
	signs := comparisons[p.peek()]
	if signs == nil || !p.accept(p.peek()) {
		p.fail("a comparison")
	}
	return slices.Clone(signs)
}

func (p *filterParser) value(want string) string {
	p.accept("DATE")
	switch token := p.peek(); {
	case len(token) > 1 && strings.ContainsAny(token[:1], `"'`):
		p.accept(token)
		return token[1 : len(token)-1]
	case token != "" && strings.Trim(token, "-0123456789") == "":
		p.accept(token)
		return token
	}
	p.fail(want)
	return ""
}

// compare compares by the type of the column, so that 9 is less than 10 and equal to 09.
func (p *filterParser) compare(key int, signs []int, value string) filter {
	if key < 0 {
		p.fail("a partition column")
		return nil
	}
	number := func(text string) (int64, error) { return strconv.ParseInt(text, 10, 64) }
	of, _, _ := strings.Cut(strings.ToLower(p.keys[key].Str(hive.ColumnType)), "(")
	switch of {
	case "string", "varchar", "char":
		return func(values []string) bool { return slices.Contains(signs, cmp.Compare(values[key], value)) }
	case "date":
		number = func(text string) (int64, error) {
			day, err := time.Parse("2006-1-2", text)
			return day.Unix(), err
		}
	case "tinyint", "smallint", "int", "bigint":
	default:
		p.err = cmp.Or(p.err, fmt.Errorf("a partition filter compares strings, integers and dates, but %s is a %s",
			p.keys[key].Str(hive.ColumnName), of))
	}
	want, err := number(value)
	if err != nil {
		p.err = cmp.Or(p.err, fmt.Errorf("the partition filter compares a column of type %s with %q", of, value))
	}
	return func(values []string) bool {
		n, err := number(values[key])
		return err == nil && slices.Contains(signs, cmp.Compare(n, want)) // any other value is null
	}
}
