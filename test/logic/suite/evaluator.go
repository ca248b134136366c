package suite

import (
	"errors"
	"fmt"
	"regexp"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

// DynamicType is the type of an expression of a released flow whose type depends on the row. Its values are strings.
const DynamicType = "dynamic"

// Evaluator returns the place that only binds and evaluates expressions. It also takes a SELECT of constants.
func Evaluator() Place {
	return Place{Name: "evaluator", Run: evaluate, Applies: func(c *Case) bool {
		dialects := []string{"spark", "flink", "flow", "expr"}
		return slices.Contains(dialects, c.Dialect) && (c.Kind == Expr || constantItems(c) != nil)
	}}
}

// Grammar returns the syntax of the dialect.
func (s Settings) Grammar() syntax.Dialect {
	if s.Dialect == "flink" {
		return syntax.Flink
	}
	return syntax.Spark
}

// needsResolver matches the functions that make rows or read the session.
var needsResolver = regexp.MustCompile(`(?i)\b((pos)?explode|inline|stack|json_tuple|monotonically_|spark_partition|` +
	`(current|session)_(user|database|schema|catalog))`)

var trailingAs = regexp.MustCompile(`(?i)\bas\s*$`)

// constantItems returns the expressions of a SELECT that has no other clause, or nil.
func constantItems(c *Case) (items []string) {
	q, err := syntax.ParseQuery(c.Text, c.Grammar())
	if err != nil || q.Limit != nil || q.Offset != nil || needsResolver.MatchString(c.Text) {
		return nil
	}
	s, plain := q.Body.(*syntax.Select)
	if !plain || s.From != nil || s.Where != nil || s.GroupBy != nil || s.Having != nil {
		return nil
	}
	var aliases []string
	for _, item := range s.Items {
		syntax.Walk(item.X, func(n syntax.Node) bool {
			switch n := n.(type) {
			case *syntax.Query:
				plain = false
			case *syntax.Call:
				plain = plain && n.Over == nil && !dialect.Scope{}.IsAggregate(n.Name)
			case *syntax.Column:
				plain = plain && !column.ContainsFold(aliases, n.Name[0].Name)
			}
			return plain
		})
		text := item.Of(c.Text)
		if item.Alias.Name != "" {
			text = trailingAs.ReplaceAllString(c.Text[item.From:item.Alias.From], "")
		}
		items, aliases = append(items, text), append(aliases, item.Alias.Name)
	}
	if !plain {
		return nil
	}
	return items
}

func evaluate(group []*Case) Answer {
	c := group[0]
	var texts []string
	input := oneRow()
	if c.Kind == Expr {
		input = c.From.Batch
		for _, c := range group {
			texts = append(texts, c.Text)
		}
	} else {
		texts = constantItems(c)
	}
	header := Answer{HasNullability: true}
	var programs []*expr.Program
	for _, text := range texts {
		p, described, err := c.compile(text, input.Schema)
		if err != nil {
			return Failure(Analysis, err)
		}
		programs, header.Columns = append(programs, p), append(header.Columns, described)
	}
	switch c.Kind {
	case Schema:
		return header
	case Expr:
		return ByRow(c, func(ids []int32) Answer { return withRows(header, programs, c.From.Pick(ids)) })
	default:
		return withRows(header, programs, input)
	}
}

func withRows(a Answer, programs []*expr.Program, input *column.Batch) Answer {
	var columns []*column.Vector
	for _, p := range programs {
		t := p.Type()
		if t == nil || t.IsVoid() {
			t = column.Of(column.KindString)
		}
		v, err := p.Column(input, t, "v")
		if err != nil {
			return Failure(Execution, err)
		}
		columns = append(columns, v)
	}
	for i := range input.Len {
		a.Rows = append(a.Rows, Cells(columns, i))
	}
	return a
}

func (s Settings) compile(text string, input *column.Schema) (*expr.Program, Column, error) {
	e, field, err := s.bind(text, input)
	if err != nil {
		return nil, Column{}, err
	}
	mode := expr.ANSI
	if s.NonANSI && (s.Dialect == "flow" || s.Dialect == "expr") {
		mode = expr.TableRules
	}
	p, err := e.Compile(input, mode)
	if err != nil || p.Type() == nil {
		return p, Column{Type: DynamicType}, err
	}
	return p, Column{Type: TypeName(p.Type()), NotNull: field.Type != nil && !field.Nullable}, nil
}

func (s Settings) bind(text string, input *column.Schema) (e *expr.Expr, field column.Field, err error) {
	switch s.Dialect {
	case "flow":
		x, err := syntax.ParseExpr(text, syntax.Spark)
		if err == nil {
			e, err = dialect.Scope{Dialect: dialect.Flow, Records: new(dialect.Records)}.Expr(x, input)
		}
		return e, field, err
	case "expr":
		e, err = expr.Builtin().Parse(text)
		return e, field, err
	}
	q, syntaxErr := syntax.ParseQuery("SELECT "+text+"\nAS v", s.Grammar())
	zone, zoneErr := dialect.ParseZone(s.Zone)
	if err := errors.Join(syntaxErr, zoneErr); err != nil {
		return nil, field, err
	}
	x := q.Body.(*syntax.Select).Items[0].X
	d, _ := dialect.Named(s.Dialect) // Evaluator applies only to dialects that exist.
	e, field, err = dialect.Scope{Dialect: d, Settings: dialect.Settings{NonANSI: s.NonANSI, Zone: zone}}.Bind(x, input)
	if err != nil {
		return nil, field, err
	}
	e, err = dialect.Kernels().FromTree(e.Tree())
	if err != nil {
		panic(fmt.Sprintf("a plan could not store the expression: %v", err))
	}
	return e, field, nil
}

func oneRow() *column.Batch { return &column.Batch{Schema: new(column.Schema), Len: 1} }

// constant computes a value of a table.
func constant(text string) (*column.Vector, error) {
	input := oneRow()
	p, _, err := Settings{Dialect: "spark", Zone: "UTC"}.compile(text, input.Schema)
	if err != nil {
		return nil, err
	}
	return p.Column(input, p.Type(), "v")
}
