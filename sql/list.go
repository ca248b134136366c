package sql

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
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

// bracketed tells whether a value is a text such as [a, b].
func bracketed(v any) bool {
	text, _ := v.(string)
	text = strings.TrimSpace(text)
	return strings.HasPrefix(text, "[") && strings.HasSuffix(text, "]")
}

// listed writes the i-th token, a parameter. DuckDB's driver takes a list as a text, which gets
// its type here. Where a list belongs, a text such as [a, b] is one, too: behind IN, DuckDB
// would look for a part of it.
func (f *fragment) listed(i int) (string, error) {
	name, at := f.toks[i].Text, placeOf(f.toks, i)
	as, value := cmp.Or(f.literals[name], "$p_"+name), f.args[name]
	l, list := value.(List)
	switch {
	case list:
		as = "CAST(CAST(" + as + " AS JSON) AS " + l.Of + "[])"
	case at == single:
	case bracketed(value):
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

func isList(v any) bool {
	_, ok := v.(List)
	return ok
}

// spell writes the parameters' values out, for statements that DuckDB takes none in.
func (s *Session) spell(ctx context.Context, f *fragment) error {
	f.literals = map[string]string{}
	for _, t := range f.toks {
		given, ok := s.args[t.Text]
		if t.Kind != syntax.ParamToken || !ok {
			continue
		}
		v, err := bound(given)
		if err != nil {
			return err
		}
		typed := &shape{}
		var value sql.NullString
		if err = s.answer(ctx, query{"SELECT $v", []any{sql.Named("v", v)}}, typed); err == nil {
			err = s.conn.QueryRowContext(ctx, "SELECT CAST($v AS VARCHAR)", sql.Named("v", v)).Scan(&value)
		}
		if err != nil {
			return err
		}
		as := literal(value.String)
		if !value.Valid {
			as = "NULL"
		} else if of := typed.cols[0].Type; of != "VARCHAR" {
			as = "CAST(" + as + " AS " + of + ")"
		}
		f.literals[t.Text] = as
	}
	return nil
}

// bound is a parameter's value for DuckDB.
func bound(v any) (any, error) {
	l, ok := v.(List)
	if !ok {
		return v, nil
	}
	text, err := json.Marshal(l.Values)
	return string(text), err
}
