package syntax

// A QueryBody is what yields the rows of a query: *Select, *SetOp, *Values, a *Query in parentheses, or *Raw.
type QueryBody interface {
	Node
	isBody()
}

// A Table is an item of FROM: *TableName, *TableFile, *TableFunc, *DerivedTable, *Join, *LateralView,
// *Pivot, *Unpivot, *Sample, *Watermarked or *MatchRecognize.
type Table interface {
	Node
	isTable()
}

type (
	// Query is [WITH ..] body [ORDER BY ..] [LIMIT ..] [OFFSET ..]. Its span leaves out parentheses around it.
	Query struct {
		Span
		With          *With
		Body          QueryBody
		DistributeBy  []Expr   // also of CLUSTER BY
		OrderBy       []*Order // also of SORT BY and CLUSTER BY, because a result has one partition
		Limit, Offset Expr
	}

	// With is WITH [RECURSIVE] and its common table expressions.
	With struct {
		Span
		Recursive bool
		CTEs      []*CTE
	}

	// CTE is name [(columns)] AS [hint] (query).
	CTE struct {
		Span
		Name    Ident
		Columns []Ident
		Hint    string // MATERIALIZED, NOT MATERIALIZED or empty
		Query   *Query
	}

	// Select is one SELECT. TABLE t, and DuckDB's FROM t, are read as SELECT * FROM t.
	Select struct {
		Span
		Hints      []*Hint
		Distinct   bool
		DistinctOn []Expr
		Items      []*SelectItem
		From       []Table
		Where      Expr
		GroupBy    []Expr
		Having     Expr
		Windows    []*NamedWindow
		Qualify    Expr
	}

	// SelectItem is value [AS alias].
	SelectItem struct {
		Span
		X     Expr
		Alias Ident
	}

	// SetOp is UNION, INTERSECT or EXCEPT.
	SetOp struct {
		Span
		Op          string
		All, ByName bool
		Left, Right QueryBody
	}

	// Values is VALUES (..), (..).
	Values struct {
		Span
		Rows []*Row
	}

	// Order is an item of ORDER BY.
	Order struct {
		Span
		X         Expr
		Direction string // ASC, DESC or empty
		Nulls     string // FIRST, LAST or empty
	}

	// Window is what follows OVER.
	Window struct {
		Span
		Base        Ident // a window of the WINDOW clause
		PartitionBy []Expr
		OrderBy     []*Order
		Unit        string // of the frame: ROWS, RANGE, GROUPS or empty
		Start, End  *Bound // End is nil without BETWEEN
		Exclude     string // CURRENT ROW, GROUP, TIES, NO OTHERS or empty
	}

	// Bound is one end of a window's frame.
	Bound struct {
		Span
		Offset Expr   // of PRECEDING and FOLLOWING
		Kind   string // one of those, CURRENT ROW, UNBOUNDED PRECEDING or UNBOUNDED FOLLOWING
	}

	// NamedWindow is an item of the WINDOW clause.
	NamedWindow struct {
		Span
		Name   Ident
		Window *Window
	}

	// Alias is AS name [(columns)] after a table. Its name is empty if there is none.
	Alias struct {
		Name    Ident
		Columns []Ident
	}

	// TableName is a table, view or common table expression.
	TableName struct {
		Span
		Stream bool // Spark's STREAM t or STREAM(t)
		Name   Name
		Hints  []*Hint
		AsOf   *AsOf
		Alias  Alias
	}

	// AsOf is [FOR] VERSION AS OF value, [FOR] TIMESTAMP AS OF value or FOR SYSTEM_TIME AS OF value. t@v12 is
	// read as t VERSION AS OF 12.
	AsOf struct {
		Span
		Kind  string // VERSION, TIMESTAMP or SYSTEM_TIME
		Value Expr
	}

	// TableFile is a path in quotes, as in FROM 'orders.csv'.
	TableFile struct {
		Span
		Path  string
		Alias Alias
	}

	// TableFunc is [LATERAL] call [WITH ORDINALITY]. TABLE(call) is read as the call alone.
	TableFunc struct {
		Span
		Lateral    bool
		Call       *Call
		Ordinality bool
		Alias      Alias
	}

	// DerivedTable is [LATERAL] (query).
	DerivedTable struct {
		Span
		Lateral bool
		Query   *Query
		Alias   Alias
	}

	// Join joins two tables.
	Join struct {
		Span
		Left, Right Table
		Method      string // NATURAL, ASOF or empty
		Kind        string // INNER, LEFT, RIGHT, FULL, CROSS, SEMI, ANTI or POSITIONAL
		On          Expr
		Using       []Ident
	}

	// Pivot is Spark's table PIVOT (aggregates FOR columns IN (values)).
	Pivot struct {
		Span
		Table      Table
		Aggregates []*SelectItem
		For        []Expr
		In         []*SelectItem
		Alias      Alias
	}

	// Unpivot is Spark's table UNPIVOT [INCLUDE NULLS] (values FOR name IN (columns)).
	Unpivot struct {
		Span
		Table        Table
		IncludeNulls bool
		Values       []Ident
		For          Ident
		In           []*SelectItem
		Alias        Alias
	}

	// Sample is Spark's table TABLESAMPLE (size PERCENT|ROWS).
	Sample struct {
		Span
		Table Table
		Size  Expr
		Unit  string
	}

	// LateralView is Spark's table LATERAL VIEW [OUTER] call [alias] [AS columns].
	LateralView struct {
		Span
		Left  Table
		Outer bool
		Call  *Call
		Alias Alias
	}
)

func (*Query) isBody()  {}
func (*Select) isBody() {}
func (*SetOp) isBody()  {}
func (*Values) isBody() {}
func (*Raw) isBody()    {}

func (*TableName) isTable()    {}
func (*TableFile) isTable()    {}
func (*TableFunc) isTable()    {}
func (*DerivedTable) isTable() {}
func (*Join) isTable()         {}
func (*LateralView) isTable()  {}
func (*Pivot) isTable()        {}
func (*Unpivot) isTable()      {}
func (*Sample) isTable()       {}
