package stmt

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
)

// A List is a parameter of several values, each a text or nil.
type List struct {
	Of     string // type of its elements, DuckDB's
	Values []*string
}

// A place tells how a parameter stands among others.
type place uint8

const (
	single  place = iota
	afterIn       // IN :ids
	within        // IN (:ids)
	ofAny         // ANY (:ids) or ALL (:ids)
)

// placeOf returns the place of the i-th token.
func placeOf(toks []syntax.Token, i int) place {
	before := func(n int) syntax.Token { return toks[max(i-n, 0)] }
	alone := before(1).Is("(") && toks[i+1].Is(")")
	switch {
	case before(1).Is("in") && !toks[i+1].Is("::") && !before(3).Is("for"):
		return afterIn
	case alone && before(2).Is("in"):
		return within
	case alone && (before(2).Is("any") || before(2).Is("all")):
		return ofAny
	}
	return single
}

// Bracketed tells whether a value is a text such as [a, b].
func Bracketed(v any) bool {
	text, _ := v.(string)
	text = strings.TrimSpace(text)
	return strings.HasPrefix(text, "[") && strings.HasSuffix(text, "]")
}

// listed writes the i-th token, a parameter. DuckDB's driver takes a list as a text, which gets
// its type here. Where a list belongs, a text such as [a, b] is one, too: behind IN, DuckDB
// would look for a part of it.
func (f *Fragment) listed(i int) (string, error) {
	name, at := f.Toks[i].Text, placeOf(f.Toks, i)
	as, value := cmp.Or(f.Literals[name], "$p_"+name), f.Args[name]
	l, list := value.(List)
	switch {
	case list:
		as = "CAST(CAST(" + as + " AS JSON) AS " + l.Of + "[])"
	case at == single:
	case Bracketed(value):
		as, list = "CAST("+as+" AS VARCHAR[])", true
	case at != within && value != nil:
		return "", fmt.Errorf("parameter :%s is no list such as [a, b]: = :%s compares with one value, = any(:%s) with those of a list", name, name, name)
	}
	switch {
	case at == afterIn:
		return "(SELECT unnest(" + as + "))", nil
	case at == within && list:
		return "SELECT unnest(" + as + ")", nil
	}
	return as, nil
}

// IsList reports whether the value of a parameter is a List.
func IsList(v any) bool {
	_, ok := v.(List)
	return ok
}
