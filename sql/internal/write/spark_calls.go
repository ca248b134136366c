package write

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// The conditions and values of statements that change rows also accept Spark's operators and functions.
// Those never replace a meaning of DuckDB's: they stand in only for what DuckDB would refuse.

// respelled returns an expression with DuckDB's spelling for Spark's &&, <=> and numbers such as 10L, or nil if it has
// none of them. It works on tokens, because the two operators bind more tightly in DuckDB, where they are for lists.
func respelled(e syntax.Expr, src string) syntax.Expr {
	text := e.Pos().Of(src)
	_, raw := e.(*syntax.Raw)
	var b strings.Builder
	at, toks := 0, syntax.Lex(text, syntax.DuckDB)
	for i, t := range toks {
		var as string
		switch {
		case t.Is("&&"):
			as = " AND "
		case t.Is("<=>"):
			as = " IS NOT DISTINCT FROM "
		case raw && i > 0 && toks[i-1].Kind == syntax.NumberToken && toks[i-1].To == t.From && slices.ContainsFunc([]string{"l", "s", "y", "d", "f"}, t.Is):
			if t.Is("l") {
				as = "::bigint"
			}
		default:
			continue
		}
		b.WriteString(text[at:t.From] + as)
		at = t.To
	}
	if at == 0 {
		return nil
	}
	other, err := syntax.ParseExpr(b.String()+text[at:], syntax.DuckDB)
	if err != nil {
		return nil
	}
	return other
}

var (
	sparkTypes = map[string]string{"byte": "tinyint", "timestamp_ntz": "datetime"}
	sparkUnits = map[string]string{"yyyy": "year", "yy": "year", "mm": "month", "dd": "day"}
)

// sparkSpelling replaces the names of types that DuckDB lacks, and calls that it accepts but fails on at the first row.
// It may change the node. args are the values of parameters.
func sparkSpelling(e syntax.Expr, args map[string]any) syntax.Expr {
	switch e := e.(type) {
	case *syntax.TypedLiteral:
		if as := sparkTypes[e.Type.Name]; as != "" {
			return sqltext.CastNode(sqltext.StringNode(e.Value), as)
		}
	case *syntax.Cast:
		if as := sparkTypes[e.Type.Name]; as != "" {
			e.Type.Name = as
		}
	case *syntax.Call:
		if len(e.Args) == 0 {
			break
		}
		text, isText := "", false
		switch first := e.Args[0].(type) {
		case *syntax.Literal:
			text, isText = first.Value, first.Kind == syntax.String
		case *syntax.Param:
			text, isText = args[first.Name].(string)
		}
		_, notNumber := strconv.ParseFloat(text, 64)
		switch name := strings.ToLower(e.Name.String()); {
		case name == "cardinality":
			e.Name = syntax.NewName("size")
		case isText && (name == "base64" && !strings.Contains(text, `\x`) || name == "to_timestamp" && notNumber != nil):
			e.Args[0] = sqltext.CastNode(e.Args[0], "varchar")
		case isText && name == "date_trunc" && sparkUnits[strings.ToLower(text)] != "":
			e.Args[0] = sqltext.StringNode(sparkUnits[strings.ToLower(text)])
		}
	}
	return e
}

// sparkForms are DuckDB's SQL for calls whose results follow DuckDB's types, texts or time zone, and not the catalog.
// A key is a name and a number of arguments, and perhaps the kind of the first one. $1 is that argument.
var sparkForms = map[string]string{
	"nvl/2":       "coalesce($1, $2)",
	"nvl2/3":      "CASE WHEN $1 IS NOT NULL THEN $2 ELSE $3 END",
	"isnull/1":    "$1 IS NULL",
	"isnotnull/1": "$1 IS NOT NULL",
	"to_date/1":   "CAST($1 AS date)",
	"isodow/1":    "isodow(CAST($1 AS date))",

	"abs/1/text":   "abs(CAST($1 AS double))",
	"round/1/text": "round(CAST($1 AS double))",
	"round/2/text": "round(CAST($1 AS double), CAST($2 AS integer))",
	"round/2":      "round($1, CAST($2 AS integer))",

	"size/1/json":           "CASE json_type($1) WHEN 'OBJECT' THEN len(json_keys($1)) ELSE json_array_length($1) END",
	"array_size/1/json":     "json_array_length($1)",
	"element_at/2/json":     jsonElement,
	"try_element_at/2/list": "$1[$2]",
	"try_element_at/2/json": jsonElement,
	"array_join/2":          "array_to_string($1, $2)",
	"array_join/3":          `array_to_string(list_transform($1, lambda "weir: e": coalesce(CAST("weir: e" AS varchar), $3)), $2)`,
	"split/3": `CASE WHEN $3 > 0 AND len(split($1, $2)) > $3
		THEN list_append(split($1, $2)[1:$3 - 1], array_to_string(split($1, $2)[$3:], $2)) ELSE split($1, $2) END`,
	"map_contains_key/2/json": "list_contains(json_keys($1), $2)",
	"map_keys/1/json":         "json_keys($1)",
	"parse_json/1":            "json($1)",
}

const jsonElement = `CASE json_type($1) WHEN 'ARRAY' THEN CAST($1 AS json[])[TRY_CAST($2 AS bigint)] ELSE CAST($1 AS map(varchar, json))[CAST($2 AS varchar)] END ->> '$'`

// A callRewriter replaces the calls and operators in an expression that DuckDB refuses.
type callRewriter struct {
	in   *scope
	made map[syntax.Expr]string // the functions that substitutes stand for
	left int                    // of maxProbed
}

// maxProbed bounds the nodes that DuckDB is asked about. Each call is asked about with all its arguments, and a form
// repeats them, so their number grows much faster than the nesting.
const maxProbed = 50_000

// ErrTooManyProbes refuses an expression whose rewriting would ask DuckDB about too many nodes.
var ErrTooManyProbes = errors.New("the expression is too large to look for Spark's functions and conversions in it: try it in a SELECT, and use what that accepts")

func newCallRewriter(in *scope) *callRewriter {
	return &callRewriter{in: in, made: map[syntax.Expr]string{}, left: maxProbed}
}

func (r *callRewriter) accepts(ctx context.Context, e syntax.Expr) bool {
	syntax.Walk(e, func(syntax.Node) bool {
		r.left--
		return r.left >= 0
	})
	return r.left >= 0 && r.in.accepts(ctx, e)
}

func (r *callRewriter) rewrite(ctx context.Context, e syntax.Expr) (_ syntax.Expr, err error) {
	inner := innerSpans(e)
	e = syntax.Rewrite(e, func(n syntax.Node) syntax.Node {
		if r.left < 0 {
			err = ErrTooManyProbes
		}
		if err != nil || inner.hold(n) {
			return n
		}
		switch n := n.(type) {
		case *syntax.Call:
			var as syntax.Expr
			as, err = r.call(ctx, n)
			return as
		case *syntax.Binary:
			return r.operator(ctx, n)
		case *syntax.Between:
			if !r.accepts(ctx, n) {
				low, high := &syntax.Binary{Op: ">=", Left: n.X, Right: n.Low}, &syntax.Binary{Op: "<=", Left: n.X, Right: n.High}
				within := &syntax.Binary{Op: "AND", Left: r.operator(ctx, low), Right: r.operator(ctx, high)}
				if n.Not {
					return &syntax.Unary{Op: "NOT", X: within}
				}
				return within
			}
		case *syntax.Like:
			if !r.accepts(ctx, n) {
				n.X = sqltext.CastNode(n.X, "varchar")
			}
		case *syntax.Cast: // DuckDB's cast would write the bytes beyond ASCII as escapes
			if r.made[n.X] == "unbase64" && slices.Contains([]string{"string", "varchar", "text"}, n.Type.Name) {
				return callNode("decode", n.X)
			}
		}
		return n
	})
	return e, err
}

// operator converts a string that DuckDB refuses as an operand of arithmetic or of a comparison, as Spark does.
func (r *callRewriter) operator(ctx context.Context, b *syntax.Binary) syntax.Expr {
	compares := slices.Contains([]string{"=", "<>", "<", "<=", ">", ">="}, b.Op)
	if !compares && (len(b.Op) > 1 || !strings.Contains("+-*/%", b.Op)) || r.accepts(ctx, b) {
		return b
	}
	types, err := r.in.types(ctx, b.Left, b.Right)
	if err != nil {
		return b
	}
	for i, side := range []*syntax.Expr{&b.Left, &b.Right} {
		switch of, other := types[i].Type, types[1-i].Type; {
		case of == "VARCHAR" && compares && slices.Contains([]string{"DATE", "TIMESTAMP", "TIMESTAMPTZ", "BOOLEAN"}, other):
			*side = sqltext.CastNode(*side, other)
		case other == "DATE" && (of == "BIGINT" || of == "VARCHAR") && !compares: // days
			*side = sqltext.CastNode(*side, "integer")
		case of == "VARCHAR":
			*side = sqltext.CastNode(*side, "double")
		}
	}
	return b
}

// call returns the first of a call and its substitutes that DuckDB accepts. If there is none, it returns the call.
func (r *callRewriter) call(ctx context.Context, c *syntax.Call) (syntax.Expr, error) {
	name := strings.ToLower(c.Name.String())
	plain := !c.Distinct && c.OrderBy == nil && c.Filter == nil && c.Over == nil && c.WithinGroup == nil && len(c.Args) > 0
	if !plain || !(dialect.Scope{}).HasFunction(name) && name != "isodow" {
		return c, nil
	}
	ofSparkMap := name == "element_at" && r.made[c.Args[0]] == "map" // which is no list, as DuckDB's is
	if !ofSparkMap && r.accepts(ctx, c) {
		return c, nil
	}
	types, err := r.in.types(ctx, c.Args...)
	if err != nil {
		return c, nil //nolint:nilerr // DuckDB reports it for the whole expression
	}
	all, err := r.substitutes(name, c.Args, types)
	for _, as := range all {
		if r.accepts(ctx, as) {
			r.made[as] = name
			return as, nil
		}
	}
	if err != nil || slices.Contains(onlyDuckDB, name) {
		return c, err
	}
	return r.fromCatalog(ctx, name, c)
}

// onlyDuckDB are the functions whose entries in the catalog would answer otherwise than DuckDB's for most arguments,
// or would give their arguments another common type.
var onlyDuckDB = strings.Fields(`dayofweek weekday regexp_replace regexp_extract regexp_extract_all
	if greatest least mod nullif`)

// epochConversions depend on the time zone even if they neither take nor return a timestamp. Such a call is not refused,
// because the zone cancels out in from_unixtime(unix_timestamp(text, a), b).
var epochConversions = strings.Fields(`from_unixtime unix_timestamp to_unix_timestamp
	unix_seconds unix_millis unix_micros`)

// fromCatalog returns a call with the meaning that it has in a flow. If it has none, it returns the call.
func (r *callRewriter) fromCatalog(ctx context.Context, name string, c *syntax.Call) (syntax.Expr, error) {
	call, d := callNode(name), r.in.d
	e := &evaluated{tree: call}
	for _, a := range c.Args {
		if literal, ok := a.(*syntax.Literal); !ok || literal.DoubleQuoted {
			a = e.argument(a)
		}
		call.Args = append(call.Args, a)
	}
	isTimestamp := func(t *column.Type) bool {
		return t != nil && (t.Kind == column.KindTimestamp || t.Kind == column.KindTimestampNTZ)
	}
	timed := false
	for i, a := range e.arguments {
		of := r.in.typeOf(ctx, a)
		if of == nil {
			return c, nil
		}
		e.schema.Fields[i].Type, timed = of, timed || isTimestamp(of)
	}
	var warning string
	if zone := d.w.db.Zone; zone != "" {
		inUTC := fmt.Sprintf("the time zone of this session is %s, and %s computes in UTC: "+
			"use DuckDB's functions or the dialect spark, or SET TimeZone = 'UTC' first", zone, name)
		_, value, _ := dialect.Scope{Dialect: dialect.Flow}.Bind(call, &e.schema) //nolint:errcheck // callback finds it
		if ofParts := strings.Contains(name, "array") || strings.HasSuffix(name, "element_at"); !ofParts &&
			(timed || isTimestamp(value.Type)) {
			return c, errors.New(inUTC)
		}
		if slices.Contains(epochConversions, name) {
			warning = inUTC
		}
	}
	as, err := d.callback(e)
	if err != nil {
		return c, nil //nolint:nilerr // DuckDB's refusal stands
	}
	if warning != "" && !slices.Contains(d.warnings, warning) {
		d.warnings = append(d.warnings, warning)
	}
	r.made[as] = name
	return as, nil
}

// substitutes returns what may stand for a call whose arguments have some types, the best first.
func (r *callRewriter) substitutes(
	name string, args []syntax.Expr, types []result.Column,
) (all []syntax.Expr, err error) {
	key, kind := fmt.Sprint(name, "/", len(args)), kindOf(types[0].Type)
	for _, form := range []string{sparkForms[key+"/"+kind], sparkForms[key]} {
		if form == "" {
			continue
		}
		e, err := syntax.ParseExpr(form, syntax.DuckDB)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", key, err)
		}
		e = syntax.Rewrite(e, func(n syntax.Node) syntax.Node {
			if p, ok := n.(*syntax.Param); ok {
				return args[p.Name[0]-'1']
			}
			return n
		})
		all = append(all, e)
	}
	texts := make([]syntax.Expr, len(args))
	for i, a := range args {
		texts[i] = sqltext.CastNode(a, "varchar")
	}
	switch {
	case name == "nvl" || name == "ifnull" || name == "coalesce":
		return append(all, callNode("coalesce", texts...)), nil
	case name == "map" && len(args)%2 == 0:
		m := &syntax.Struct{Map: true}
		for pair := range slices.Chunk(args, 2) {
			m.Entries = append(m.Entries, &syntax.Entry{Key: pair[0], Value: pair[1]})
		}
		return []syntax.Expr{m, callNode("json_object", args...)}, nil
	case kind == "" && takesText[name]: // DuckDB's own function, with a number or a date for its string
		all = append(all, callNode(name, slices.Concat(texts[:1], args[1:])...))
	}
	return all, nil
}

// takesText are functions of strings whose results in DuckDB differ from Spark's for some arguments.
var takesText = map[string]bool{
	"substr": true, "substring": true, "left": true, "right": true, "split": true, "split_part": true, "url_encode": true, "url_decode": true,
	"regexp_replace": true, "regexp_extract": true, "regexp_extract_all": true,
}

// kindOf classifies a type of DuckDB's for sparkForms. It is "" for numbers, times and booleans.
func kindOf(of string) string {
	switch {
	case strings.HasSuffix(of, "]"):
		return "list"
	case strings.HasPrefix(of, "MAP"):
		return "map"
	case strings.HasPrefix(of, "STRUCT"):
		return "struct"
	}
	return map[string]string{"JSON": "json", "VARCHAR": "text", "BLOB": "bytes"}[of]
}

func callNode(name string, args ...syntax.Expr) *syntax.Call {
	return &syntax.Call{Name: syntax.Name{{Name: name}}, Args: args}
}
