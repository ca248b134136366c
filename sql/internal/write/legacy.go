package write

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// In the default dialect, an UPDATE, DELETE or MERGE that ran in release ac35262 must still run. Where DuckDB fails on
// an expression, the row gets that release's value:
//
//	SET total = pieces * cents  =>  coalesce(TRY([CAST(pieces * cents AS BIGINT)]), [legacy(pieces, cents)])[1]
//
// That is slow, so a statement takes this form only after it has failed without it. A row's value never depends on
// whether another row failed.

// A fallback says which expressions of a statement take that form.
type fallback int

const (
	noFallback fallback = iota
	fallbackInClauses
	fallbackInJoin // also the ON of a MERGE, which may turn a hash join into a nested loop
)

// comparedRows is the number of rows in which the values of the two releases are compared.
const comparedRows = 1000

// legacyRun is what one run of a statement knows of ac35262's values.
type legacyRun struct {
	fallback    fallback
	comparisons []*legacyExpr
}

// withFallbacks runs a statement with more and more fallbacks, while it fails in an expression.
func withFallbacks(most fallback, run func(fallback) error) error {
	first := run(noFallback)
	for f, err := noFallback+1, first; f <= most && inExpression(err); f++ {
		if err = run(f); !inExpression(err) {
			return err
		}
	}
	return first
}

func inExpression(err error) bool {
	e, ok := errors.AsType[*duckdb.Error](err)
	return ok && slices.Contains([]duckdb.ErrorType{
		duckdb.ErrorTypeOutOfRange, duckdb.ErrorTypeConversion, duckdb.ErrorTypeInvalidInput, duckdb.ErrorTypeBinder,
		duckdb.ErrorTypeCatalog, duckdb.ErrorTypeNotImplemented, duckdb.ErrorTypeMismatchType, duckdb.ErrorTypeParser,
	}, e.Type)
}

// A legacyBinder is the binder of DuckDB's dialect with the values of ac35262.
type legacyBinder struct {
	*scope
	sees []*relation
	from fallback // the least with which it falls back
}

// binderWithFallback is binder for the expressions that ac35262 could compute.
func (d *dml) binderWithFallback(from fallback, sees ...*relation) binder {
	b := d.binder(sees...)
	if in, ok := b.(*scope); ok && d.others == nil {
		return &legacyBinder{in, sees, from}
	}
	return b
}

func (b *legacyBinder) bind(ctx context.Context, condition syntax.Expr) (syntax.Expr, error) {
	if condition == nil {
		return nil, nil
	}
	falls := b.d.legacy.fallback >= b.from
	op, binary := condition.(*syntax.Binary)
	if falls && binary && op.Op == "AND" {
		left, err := b.bind(ctx, op.Left)
		if err != nil {
			return nil, err
		}
		right, err := b.bind(ctx, op.Right)
		return &syntax.Binary{Op: op.Op, Left: left, Right: right}, err
	}
	bound, err := b.scope.bind(ctx, condition)
	if falls && err == nil && (b.from == fallbackInJoin && equatesColumns(bound) || b.d.filterFor(ctx, bound).Exact) {
		return bound, nil // it still serves as a join key, or skips files
	}
	return b.reconcile(ctx, condition, column.Of(column.KindBoolean), bound, err)
}

func equatesColumns(x syntax.Expr) bool {
	op, ok := x.(*syntax.Binary)
	if !ok {
		return false
	}
	_, left := op.Left.(*syntax.Column)
	_, right := op.Right.(*syntax.Column)
	return op.Op == "=" && left && right
}

func (b *legacyBinder) values(ctx context.Context, all []ducksql.Assignment) ([]syntax.Expr, error) {
	values, err := b.scope.values(ctx, all)
	if err != nil && b.d.legacy.fallback < b.from {
		return nil, err
	}
	refused := err != nil
	if refused {
		values = make([]syntax.Expr, len(all))
	}
	for i, a := range all {
		if refused {
			var one []syntax.Expr
			one, err = b.scope.values(ctx, all[i:i+1])
			copy(values[i:], one)
		}
		if values[i], err = b.reconcile(ctx, a.Value, a.Column.Type, values[i], err); err != nil {
			return nil, err
		}
	}
	return values, nil
}

// reconcile returns what DuckDB is to evaluate for an expression that it has bound or refused.
func (b *legacyBinder) reconcile(ctx context.Context, written syntax.Expr, to *column.Type, bound syntax.Expr, refusal error) (syntax.Expr, error) {
	falls, differs := b.d.legacy.fallback >= b.from, refusal == nil && b.mayDiffer(written, to)
	if !falls && !differs || refusal != nil && !inExpression(refusal) {
		return bound, refusal
	}
	e := b.legacyExpr(ctx, written, to)
	if e == nil {
		return bound, refusal
	}
	if refusal != nil {
		return &syntax.Raw{Text: e.old}, nil
	}
	e.current = attemptSQL(sqltext.Cast(sqltext.Print(bound), to))
	if differs {
		b.d.legacy.comparisons = append(b.d.legacy.comparisons, e)
	}
	either := &syntax.Raw{Text: fmt.Sprintf("coalesce(%s, [%s])[1]", e.current, e.old)}
	switch {
	case !falls:
		return bound, nil
	case b.accepts(ctx, either):
		return either, nil
	}
	return &syntax.Raw{Text: e.old}, nil // TRY takes no volatile function
}

// attemptSQL returns SQL for a list with a value, which is null if the value fails. The lambda hides the value from
// DuckDB's optimizer, which would compute a repeated subexpression outside the TRY.
func attemptSQL(value string) string {
	return `list_transform([0], lambda "weir: unused": TRY([` + value + `]))[1]`
}

// mayDiffer is false for copies, comparisons and exact arithmetic, so that the commonest statements compare nothing.
func (b *legacyBinder) mayDiffer(x syntax.Expr, to *column.Type) (differs bool) {
	switch x := x.(type) {
	case *syntax.Column, *syntax.Param:
		return false
	case *syntax.Literal:
		return x.Kind == syntax.Number && to.Kind == column.KindString
	}
	outside(x, func(n syntax.Node) {
		switch n := n.(type) {
		case *syntax.Call, *syntax.Cast, *syntax.Like, *syntax.Raw:
			differs = true
		case *syntax.Binary:
			differs = differs || n.Op == "||" || n.Op == "/"
		case *syntax.Column:
			_, of := b.d.targetColumn(n)
			differs = differs || of != nil && of.Kind == column.KindFloat
		}
	})
	return differs || to.Kind == column.KindString
}

// A legacyExpr is an expression that ac35262 could compute.
type legacyExpr struct {
	b       *legacyBinder
	written syntax.Expr
	to      *column.Type

	evaluated

	old     string // SQL for its value in ac35262
	current string // SQL for a list with today's value, which is null if that fails
}

// legacyExpr returns nil if ac35262 refused the expression.
func (b *legacyBinder) legacyExpr(ctx context.Context, written syntax.Expr, to *column.Type) *legacyExpr {
	x, err := b.resolve(ctx, written)
	if err != nil || innerSpans(x) != nil {
		return nil
	}
	e := &legacyExpr{b: b, written: written, to: to, evaluated: evaluated{params: map[string]column.Scalar{}}}
	zoned := b.d.w.db.Zone != ""
	e.tree = syntax.Rewrite(x, func(n syntax.Node) syntax.Node {
		switch n := n.(type) {
		case *syntax.Type:
			if n.Name == sparkTypes["timestamp_ntz"] {
				n.Name = "timestamp"
			}
			if zoned && strings.HasPrefix(n.Name, "timestamp") {
				err = errors.ErrUnsupported
			}
		case *syntax.Param:
			if v, ok := b.d.f.Args[n.Name]; ok && (v == nil || result.Scalar(v).Kind != column.NullScalar) {
				e.params[n.Name] = result.Scalar(v)
			}
		case *syntax.Column:
			return e.argument(n)
		}
		return n
	})
	if err != nil {
		return nil
	}
	for i, c := range e.arguments {
		of := b.typeOf(ctx, c)
		if of == nil || !of.Primitive() || zoned && (of.Kind == column.KindTimestamp || of.Kind == column.KindTimestampNTZ) {
			return nil
		}
		e.schema.Fields[i].Type = of
	}
	e.old, err = e.valueIn(dialect.UpdateV1)
	if err != nil {
		return nil
	}
	return e
}

// valueIn returns SQL for the expression's value in a dialect, converted as an INSERT would.
func (e *legacyExpr) valueIn(meaning dialect.Dialect) (string, error) {
	call, err := e.b.d.callback(&e.evaluated, meaning, e.to)
	if err != nil {
		return "", err
	}
	return sqltext.Cast(sqltext.Print(call), e.to), nil
}

// compareReleases adds a warning for each expression whose value differs from ac35262's in one of the first rows.
func (d *dml) compareReleases(ctx context.Context) {
	for _, e := range d.legacy.comparisons {
		differs := fmt.Sprintf("%s <> %s", e.current, attemptSQL(e.old))
		row := e.first(ctx, fmt.Sprintf("CAST(%s[1] AS VARCHAR), CAST(%s AS VARCHAR)", e.current, e.old), differs)
		if row == nil {
			continue
		}
		cure := "No dialect gives the old value, so change the expression if you depend on it"
		if spark, err := e.valueIn(dialect.Spark); err == nil {
			if same := e.first(ctx, spark+" IS NOT DISTINCT FROM "+e.old, differs); same != nil && same[0] == true {
				cure = "The dialect spark gives the old value (--dialect spark)"
			}
		}
		if d.legacy.fallback != noFallback {
			cure += ". Rows on which DuckDB failed got the old value, so both forms may now be stored"
		}
		d.warnings = append(d.warnings, fmt.Sprintf("%.200s gives %.100s, where Weir 0.2.0 gave %.100s. %s.",
			sqltext.Print(e.written), shownValue(row[0]), shownValue(row[1]), cure))
	}
}

// first selects from the first compared row that satisfies a condition. It is nil if there is none, or if the query
// fails, which must not fail the statement.
func (e *legacyExpr) first(ctx context.Context, items, where string) []any {
	var from []string
	for _, r := range e.b.sees {
		from = append(from, fmt.Sprintf("(%s LIMIT %d) AS %s", r.sql, comparedRows, sqltext.Ident(r.alias)))
	}
	q, err := e.b.d.probe(ctx, fmt.Sprintf("SELECT %s FROM %s WHERE %s LIMIT 1", items, strings.Join(from, " POSITIONAL JOIN "), where))
	found := &result.OneRow{}
	if err != nil || e.b.d.w.db.Stream(ctx, q, found) != nil {
		return nil
	}
	return found.Values
}

func shownValue(v any) string {
	if text, ok := v.(string); ok {
		return strconv.Quote(text)
	}
	return "null"
}
