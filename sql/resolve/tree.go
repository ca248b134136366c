package resolve

import (
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// A Relation yields rows. It is a *Select, *SetOperation or *Values, which are a Body too, or a *Scan, *Derived,
// *CTERef, *Join, *Generator, *Windowed, *Watermarked or *Match.
type Relation interface{ isRelation() }

// A Body is a relation with an ordered list of columns.
type Body interface {
	Relation
	Result() []*Column
}

// A Select is one query block. Its fields are in the order in which they apply. A query with another body, such as a
// UNION, is SELECT * FROM body.
type Select struct {
	Query  *syntax.Query // never nil, like Syntax; the resolver makes both for a block that is not written
	Syntax *syntax.Select
	// Outer has the columns of enclosing blocks that this one reads at any depth, each once.
	Outer []*Column
	// OuterAfterWhere has those of the clauses after WHERE.
	OuterAfterWhere []*Column

	With  []*CTE
	From  Relation // nil for one row without columns; a list with commas is a chain of joins
	Where []*Conjunct
	// Generators are those of the SELECT list. With a Group they apply after Having instead.
	Generators []*Generator
	TimeWindow *TimeWindow // of GROUP BY, or Spark's window() in the SELECT list; may be nil
	Group      *Group      // nil without aggregation
	Having     []*Conjunct
	Windows    []*Column // each is a *WindowCall; in the order QUALIFY, SELECT list, ORDER BY
	Qualify    []*Conjunct
	Items      []*Column // each is an *Expr; a use of an alias or an ordinal reads the item's column
	Distinct   bool
	OrderBy    []SortKey
	Limit      int64 // NoLimit if there is none
	Offset     int64
}

// NoLimit is the Limit of a Select that keeps all rows.
const NoLimit = -1

// A Group is the aggregation of a Select. The clauses after it read its columns, and none of FROM.
type Group struct {
	// Keys are each a *Key, in the order of their first use. If ByWindow is set, the last two are the start and the
	// end of the block's TimeWindow, which are in every set.
	Keys     []*Column
	ByWindow bool
	// Sets has the positions in Keys for each grouping set. A plain GROUP BY has one set. ROLLUP (a, b) is (), (a),
	// (a, b). A set may repeat a key, and a key may be in no set.
	Sets [][]int
	// Aggregates are each an *Aggregate or a *Grouping. There is one for each written call, in the order HAVING,
	// QUALIFY, SELECT list, WINDOW, ORDER BY.
	Aggregates []*Column
	// NeedsRows says that an empty set has no group if there are no rows, as in Spark's ROLLUP.
	NeedsRows bool
}

// A SortKey is an item of ORDER BY.
type SortKey struct {
	Value *Expr
	column.Order
}

// A CTE is a common table expression. All references share it.
type CTE struct {
	Syntax *syntax.CTE
	// Body is a *Select. If the CTE is Recursive, it is a UNION whose second input has references to the CTE.
	Body      Body
	Recursive bool
}

// A CTERef reads a common table expression.
type CTERef struct {
	Syntax  *syntax.TableName
	CTE     *CTE
	Columns []*Column // new ones for those of its body, by position
}

// A Scan reads a table of the caller's.
type Scan struct {
	Syntax    syntax.Table
	Handle    any       // of the Table, or of a Routine without a body
	Arguments []*Expr   // of that Routine, with the types of its first parameters
	Columns   []*Column // by position
}

// A Derived is a query in FROM. A view, or the body of a function, has the position of its name in all its nodes.
type Derived struct {
	At      syntax.Node
	Query   *Select
	Columns []*Column // new ones for its items, by position
}

// A Join has the columns of both sides and Merged. A semi or anti join has only those of the left.
type Join struct {
	Syntax      *syntax.Join // made up for a comma and for LATERAL VIEW
	Kind        plan.JoinKind
	Left, Right Relation
	Lateral     bool        // Right may read the columns of Left; it is a *Generator, a *Derived or a *Scan
	On          []*Conjunct // of ON, or the equalities of USING or NATURAL
	Condition   *Expr       // all of On as one expression, with its written parentheses; nil if there is none
	// Merged are the columns of USING in a full join, each an *Expr. In other joins they are those of one side.
	Merged []*Column
	// AsOf is the time of FOR SYSTEM_TIME AS OF, or nil. It reads Left, unless AsOfRight says that it is a column of
	// Right, which is valid only for a processing time.
	AsOf      *Expr
	AsOfRight bool
}

// A Generator makes a row of each element of an array, or of each entry of a map.
type Generator struct {
	At    syntax.Node
	Value *Expr
	Outer bool // a null or empty value gives one row of nulls
	// Position is an INT from 0. Key is nil for an array.
	Position, Key, Element *Column
	Columns                []*Column // that the query sees; each is an *Expr over those three
}

// A SetOperation is UNION, INTERSECT or EXCEPT. A chain of equal unions is one node, and the others have two inputs.
type SetOperation struct {
	Syntax *syntax.SetOp // has the operator and ALL
	Inputs []Body
	// Casts has, for each input, the values of Columns as expressions over the input's columns.
	Casts   [][]*Expr
	Columns []*Column
}

// Values is an inline table.
type Values struct {
	Syntax  *syntax.Values
	Rows    [][]*Expr // cast to the types of Columns
	Columns []*Column
}

// A TimeWindow repeats each row for each window that its time is in, and drops a row without a time.
type TimeWindow struct {
	Call    *syntax.Call
	Time    *Expr
	Lengths plan.Window // without names of columns
	// Partition has the values within which sessions form. In GROUP BY they are those of the other keys.
	Partition  []*Expr
	Start, End *Column
}

// Windowed is TUMBLE, HOP, CUMULATE or SESSION in FROM. It has the columns of Input, the window's bounds, and Last.
type Windowed struct {
	Input  Relation
	Window *TimeWindow
	Last   *Column // window_time, an *Expr
}

// Watermarked is a table with Spark's WATERMARK clause.
type Watermarked struct {
	Syntax *syntax.Watermarked
	Input  Relation
	Time   *Column // an *Expr; the query sees it only if the clause names it
}

// Match is MATCH_RECOGNIZE. The fields that plan.Match has too mean the same.
type Match struct {
	Syntax    *syntax.MatchRecognize
	Input     Relation
	Partition []*Column // of Input
	OrderBy   []SortKey
	Pattern   plan.Pattern
	Within    time.Duration
	AllRows   bool
	Skip      plan.Skip
	SkipTo    []string
	Define    []MatchDefinition
	Columns   []*Column // each is an *Expr over Partition and over columns that are a *MatchValue
}

// A MatchDefinition has the conditions of a pattern variable, over columns that are a *MatchValue.
type MatchDefinition struct {
	Variable   string
	Conditions []*Conjunct
}

// Result returns the items.
func (s *Select) Result() []*Column { return s.Items }

// Result returns the columns.
func (s *SetOperation) Result() []*Column { return s.Columns }

// Result returns the columns.
func (v *Values) Result() []*Column { return v.Columns }

func (*Select) isRelation()       {}
func (*SetOperation) isRelation() {}
func (*Values) isRelation()       {}
func (*Scan) isRelation()         {}
func (*Derived) isRelation()      {}
func (*CTERef) isRelation()       {}
func (*Join) isRelation()         {}
func (*Generator) isRelation()    {}
func (*Windowed) isRelation()     {}
func (*Watermarked) isRelation()  {}
func (*Match) isRelation()        {}
