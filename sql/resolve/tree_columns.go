package resolve

import (
	"cmp"
	"strconv"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// A ColumnID identifies a column within one tree. Each mention of a table has columns of its own.
type ColumnID int

// String returns the name by which expressions read the column, such as #12.
func (id ColumnID) String() string { return "#" + strconv.Itoa(int(id)) }

// A Column is a value that each row has. There is one *Column for each id, so pointers can be compared.
type Column struct {
	ID       ColumnID
	Name     string       // for results and messages; it need not be unique
	Type     *column.Type // void for the literal NULL; an expression that reads such a column has that literal instead
	Nullable bool         // as Spark infers it, after the outer joins of the column's FROM clause
	Width    int          // n for CHAR(n) with Options.PadChars; a back end pads the values that a Scan reads
	// Def says how the column is computed. It is nil for one that a relation supplies. A column that no node lists,
	// such as a subquery, is computed where an expression first reads it.
	Def Definition

	// From has the columns that the values are directly made of. A recursive query has cycles.
	From []*Column
	Scan *Scan // that reads the column, or nil
	Open bool  // with Options.Partial: it stands for any number of columns with unknown names

	depth    int           // the number of blocks around it
	inline   *Expr         // that replaces the column wherever it is read
	twin     *Column       // an earlier column of the same result that selects the same column
	windowed bool          // it is computed from a window function of its block
	marked   *column.Type  // Type with Spark's nullability in its parts; nil if that is Type itself
	unnamed  func() string // returns Spark's name for the item without an alias that it comes from
}

// Field describes the column as Spark does, also in the nullability of the parts of its type. Type does not have
// that, because plans and tables store it.
func (c *Column) Field() column.Field {
	return column.Field{Name: c.Name, Type: cmp.Or(c.marked, c.Type), Nullable: c.Nullable}
}

// A Definition is an *Expr, *Key, *Aggregate, *Grouping, *WindowCall, *Subquery, *CurrentWatermark, *RoutineCall,
// *MatchValue or *Member.
type Definition interface{ isDefinition() }

// Reads are the columns that an expression mentions, each once and in the written order. The bound expression may
// have them in another order, or lack some.
type Reads []*Column

// Substitute returns e with a value in place of each column, by the rules of plan.Substitute. e may be nil.
func (r Reads) Substitute(e *expr.Expr, value func(*Column) *expr.Expr) *expr.Expr {
	if e == nil {
		return nil
	}
	byID := make(map[string]*Column, len(r))
	for _, c := range r {
		byID[c.ID.String()] = c
	}
	return plan.Substitute(e, func(id string) *expr.Expr { return value(byID[id]) })
}

// An Expr is a bound scalar expression. Aggregates, window functions and subqueries within it are columns.
type Expr struct {
	Syntax syntax.Expr // as written, or made up with the position of what it stands for
	// Bound names a column by its id: Name[0] is ColumnID.String, and further names are fields within the column.
	Bound    *expr.Expr
	Reads    Reads
	Column   *Column // if the expression is just this column, also a void one
	Type     *column.Type
	Nullable bool

	size   int          // the operations of Bound
	marked *column.Type // as that of a Column
}

func (e *Expr) field() column.Field {
	return column.Field{Type: cmp.Or(e.marked, e.Type), Nullable: e.Nullable}
}

// A Conjunct is one operand of the ANDs of a condition. Its type is boolean, void or variant.
type Conjunct struct {
	*Expr
	Left, Right *Expr     // of a = b, each bound alone and so without implicit casts; otherwise nil
	Outer       []*Column // in WHERE, as Select.OuterAfterWhere is for the later clauses
}

// A Key is an expression of GROUP BY. Its column is null in the grouping sets that lack it.
type Key struct{ Value *Expr }

// An Aggregate is a call of an aggregate function. The expressions of its basic calls name columns as Expr.Bound does.
type Aggregate struct {
	Syntax *syntax.Call
	Name   string // in lower case
	dialect.Aggregation
	Types []*column.Type // of the results of Calls
	Reads Reads
}

// Grouping is grouping or grouping_id: a bit for each of some keys, which is set if the grouping set lacks the key.
type Grouping struct {
	Syntax *syntax.Call
	Keys   []int // positions in Group.Keys; the last has the lowest bit
}

// A WindowCall is a function with OVER. A back end casts a rank or a row number to the type of the column.
type WindowCall struct {
	Syntax    *syntax.Call
	Partition []*Expr
	OrderBy   []SortKey
	Frame     *Frame // nil if none is written

	// Aggregate is nil for the functions of plan.OverCall.Numbers and Picks. If it lists values in the order in which
	// they arrive, Sorted is the same call with the window's order as its own.
	Aggregate, Sorted *Aggregate

	// These describe any other function, as in plan.OverCall.
	Function    string
	Argument    *Expr
	N           int
	Default     *Expr
	IgnoreNulls bool
}

// A Frame is the frame of a window. Its offsets are constants as written, without casts.
type Frame struct {
	plan.Frame
	Groups bool // the bounds count groups of tied rows
}

// A SubqueryKind says what a subquery computes.
type SubqueryKind uint8

// The kinds of subqueries.
const (
	Scalar SubqueryKind = iota // the only item of the only row, or null
	Exists
	Any // whether the comparisons hold for some row; IN is = ANY, and ALL is the negated ANY of the opposite
)

// A Subquery is a query within an expression.
type Subquery struct {
	Syntax  syntax.Expr
	Kind    SubqueryKind
	Query   *Select
	Negated bool // includes each NOT that is written directly before the test

	// Of Any. Comparisons[i] is Values[i] Op Query.Items[i], with its casts. Several values have only the Op =.
	Op                  string
	Values, Comparisons []*Expr
}

// CurrentWatermark is Flink's CURRENT_WATERMARK(time).
type CurrentWatermark struct {
	Syntax *syntax.Call
	Of     *Expr
}

// A RoutineCall calls a scalar Routine that has no body.
type RoutineCall struct {
	Syntax    *syntax.Call
	Handle    any
	Arguments []*Expr // with the types of its first parameters
}

// A MatchValue is computed from the rows of a match, as a plan.MatchValue is. There is one for each mention.
type MatchValue struct {
	At           syntax.Node
	Aggregate    *Aggregate // over the input; nil for a Function
	Function     string     // plan.MatchFirst, MatchLast, MatchClassifier or MatchTime
	Argument     *Expr      // of the first two, over the input
	Variables    []string
	Offset, Back int
	Final        bool
}

// A Member is the column of its name among those that an Open column stands for.
type Member struct{ Of *Column }

func (*Expr) isDefinition()             {}
func (*Key) isDefinition()              {}
func (*Aggregate) isDefinition()        {}
func (*Grouping) isDefinition()         {}
func (*WindowCall) isDefinition()       {}
func (*Subquery) isDefinition()         {}
func (*CurrentWatermark) isDefinition() {}
func (*RoutineCall) isDefinition()      {}
func (*MatchValue) isDefinition()       {}
func (*Member) isDefinition()           {}
