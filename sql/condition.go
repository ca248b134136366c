package sql

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// changing is the table whose rows a statement changes.
type changing struct {
	names  [][]string // by which the statement may call it
	as     string     // what is written instead, with its point
	schema *deltalake.Schema
	cast   expr.Cast // of the values that it gets

	elements func(list any) ([]*string, error) // of a parameter
}

// qualified returns how many tokens from the i-th on name the table before a column, with their
// points. A column of that name comes first.
func (c changing) qualified(toks []token, i int) int {
	if c.schema == nil || !toks[i].named() || i > 0 && toks[i-1].is(".") || c.schema.Index(toks[i].text) >= 0 {
		return 0
	}
next:
	for _, name := range c.names {
		if i+2*len(name) >= len(toks) || !toks[i+2*len(name)].named() {
			continue
		}
		for k, part := range name {
			if t := toks[i+2*k]; !t.named() || !strings.EqualFold(t.text, part) || !toks[i+2*k+1].is(".") {
				continue next
			}
		}
		return 2 * len(name)
	}
	return 0
}

// assigned reads the column before the = of an assignment. Only the changed table may qualify it.
func (c changing) assigned(p *parser) (string, error) {
	var path []string
	for len(path) == 0 || p.is(".") {
		part, err := p.name("a column")
		if err != nil {
			return "", err
		}
		path = append(path, part)
	}
	last := len(path) - 1
	if last == 0 {
		return path[0], nil
	}
	isTable := func(name []string) bool {
		return slices.EqualFunc(name, inLake(path[:last]), strings.EqualFold) || last == 1 && strings.EqualFold(backticks(path[0])+".", c.as)
	}
	nested := func(name string) bool {
		i := c.schema.Index(name)
		return i >= 0 && !c.schema.Fields[i].Type.Primitive()
	}
	if !nested(path[0]) && slices.ContainsFunc(c.names, isTable) {
		return path[last], nil
	}
	if i := slices.IndexFunc(path[:last], nested); i >= 0 {
		return "", fmt.Errorf("SET cannot assign %s, which is a field inside the column %s: assign the whole column", strings.Join(path, "."), path[i])
	}
	return "", fmt.Errorf("SET %s: %s is not the table that is changed: write SET %s", strings.Join(path, "."), strings.Join(path[:last], "."), path[last])
}

// knows refuses a column that an UPDATE or DELETE names and the table lacks, with the one that is meant.
func (c changing) knows(e *deltalake.Expr) error {
	if c.schema == nil || c.as != "" {
		return nil
	}
	names := map[string]bool{}
	e.Columns(names)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if _, err := (&target{fields: c.schema.Fields}).field(name); err != nil {
			return err
		}
	}
	return nil
}

// now returns the time at which the statement began, if the tokens ask for it, and how many do.
func (s *Session) now(toks []token) (column.Scalar, int) {
	n := 1
	if len(toks) > 2 && toks[1].is("(") && toks[2].is(")") {
		n = 3
	}
	switch t := toks[0]; {
	case t.kind != word:
	case t.is("current_timestamp"), t.is("now") && n == 3:
		return column.Scalar{Kind: column.TimeScalar, Int: s.began.UnixMicro()}, n
	case t.is("current_date"), t.is("today") && n == 3:
		return column.Scalar{Kind: column.DateScalar, Int: s.began.Unix() / (24 * 60 * 60)}, n
	}
	return column.Scalar{}, 0
}

// condition reads an expression of deltalake's, with the values of its parameters.
func (s *Session) condition(src string) (*deltalake.Expr, error) {
	toks := split(src + " ")[0]
	if err := alike(toks); err != nil {
		return nil, err
	}
	text, params, err := s.deltaText(src)
	if err != nil {
		return nil, err
	}
	e, err := called.ParseCasts(text)
	if err != nil {
		return nil, unread(err, toks)
	}
	if err := s.rows.knows(e); err != nil {
		return nil, err
	}
	e = e.With(params)
	if s.zone != "" && e.Op != "col" && s.rows.timed(e) {
		return nil, fmt.Errorf("the time zone of this session is %s, and statements that change rows compute with times in UTC: SET TimeZone = 'UTC' comes first", s.zone)
	}
	return asSelected(e).Strict(), nil
}

// timed tells whether an expression may compute with times. Of a column that the table lacks, as those of a
// source, nobody knows.
func (c changing) timed(e *deltalake.Expr) bool {
	moment := func(t *deltalake.Type) bool {
		return t.Kind == column.KindTimestamp || t.Kind == column.KindTimestampNTZ || !t.Primitive()
	}
	switch e.Op {
	case "lit":
		return e.Val.Kind == column.TimeScalar
	case "cast":
		if moment(e.Type()) {
			return true
		}
	case "col":
		if c.schema == nil {
			return true
		}
		i := c.schema.Index(e.Name[len(e.Name)-1])
		return i < 0 || moment(c.schema.Fields[i].Type)
	}
	return slices.ContainsFunc(e.Args, c.timed)
}

// value reads an expression whose values a column of the changed table gets, by the CAST of an INSERT.
func (s *Session) value(src string) (*deltalake.Expr, error) {
	e, err := s.condition(src)
	if err != nil {
		return nil, err
	}
	return e.Stored(s.rows.cast), nil
}

// deltaText writes an expression as deltalake reads it: there "name" would be a text and
// parameters have no numbers.
func (s *Session) deltaText(src string) (string, map[string]column.Scalar, error) {
	var b strings.Builder
	params, at := map[string]column.Scalar{}, 0
	toks := split(src + " ")[0]
	for i, t := range toks {
		as := ""
		if t.from < at {
			continue // it was written with those before
		}
		if now, n := s.now(toks[i:]); n > 0 {
			name := "now_" + strconv.Itoa(int(now.Kind))
			b.WriteString(src[at:t.from] + ":" + name)
			params[name], at = now, toks[i+n-1].to
			continue
		}
		if n := s.rows.qualified(toks, i); n > 0 {
			b.WriteString(src[at:t.from] + s.rows.as)
			at = toks[i+n].from
			continue
		}
		if l, ok := listAt(toks, i); ok && s.rows.elements != nil {
			if v := s.args[toks[l.param].text]; bracketed(v) || isList(v) {
				in, err := s.in(toks, l, params)
				if err != nil {
					return "", nil, err
				}
				b.WriteString(src[at:t.from] + in)
				at = toks[l.to-1].to
				continue
			}
		}
		switch {
		case t.kind == name && src[t.from] == '"':
			as = "`" + strings.ReplaceAll(t.text, "`", "``") + "`"
		case t.kind == text: // a backslash is one, as in a SELECT
			as = "'" + strings.NewReplacer("'", "''", `\`, `\\`).Replace(t.text) + "'"
		case t.kind == param:
			v, ok := s.args[t.text]
			if !ok {
				return "", nil, noValue(t.text)
			}
			if isList(v) || placeOf(toks, i) != single && bracketed(v) {
				return "", nil, fmt.Errorf("where rows are changed, the list :%[1]s stands alone, as in id in :%[1]s or id = any(:%[1]s::int[])", t.text)
			}
			as, params["p_"+t.text] = ":p_"+t.text, scalar(v)
		default:
			continue
		}
		b.WriteString(src[at:t.from])
		if at = t.to; i > 0 && toks[i-1].is("like") && toks[i+1].is("escape") && toks[i+2].kind == text {
			as, at = "escaped("+as+", "+literal(strings.ReplaceAll(toks[i+2].text, `\`, `\\`))+")", toks[i+2].to
		}
		b.WriteString(as)
	}
	b.WriteString(src[at:])
	return b.String(), params, nil
}

// scalar is a parameter's value for deltalake.
func scalar(v any) column.Scalar {
	switch v := v.(type) {
	case nil:
		return column.Scalar{}
	case bool:
		return column.BoolOf(v)
	case time.Time:
		if v.Equal(v.Truncate(24 * time.Hour)) {
			return column.TextOf(v.Format(time.DateOnly))
		}
		return column.TextOf(v.Format("2006-01-02 15:04:05.999999Z07:00"))
	case string:
		return column.TextOf(v)
	}
	if n, ok := column.NumberOf(fmt.Sprint(v)); ok {
		return n
	}
	return column.TextOf(fmt.Sprint(v))
}

func noValue(name string) error {
	return fmt.Errorf("parameter :%s has no value: give it one, as in --param %s=VALUE", name, name)
}
