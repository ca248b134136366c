package syntax

// The statements of streaming SQL.
type (
	// DeclareTable is Flink's CREATE [TEMPORARY] TABLE, which describes the data of a connector. A CREATE TABLE that
	// is not temporary and has no WITH options, watermark, primary key or options of LIKE is a CreateTable.
	DeclareTable struct {
		Span
		Temporary, Replace, IfNotExists bool
		Table                           Name
		Columns                         []*ColumnDef
		Watermark                       *Watermark
		PrimaryKey                      []Ident // also if it is written after its column
		Rely                            bool    // the key has RELY, which promises that it is unique
		Comment                         *Literal
		PartitionBy                     []Ident
		Options                         []*Option
		Like                            Name
		LikeOptions                     []*LikeOption
		Query                           *Query
	}

	// Metadata is METADATA [FROM 'key'] [VIRTUAL] after the type of a column.
	Metadata struct {
		Span
		Key     *Literal // nil if the key is the name of the column
		Virtual bool
	}

	// Watermark is WATERMARK FOR column AS value.
	Watermark struct {
		Span
		Column Ident
		Value  Expr
	}

	// Option is 'key' = 'value' in WITH, TBLPROPERTIES, SET or a hint. An argument of a hint may have no key.
	Option struct {
		Span
		Key, Value string
		ValueAt    int // the offset of the value
	}

	// LikeOption says what LIKE takes from the other table.
	LikeOption struct {
		Span
		Action  string // INCLUDING, EXCLUDING or OVERWRITING
		Feature string // ALL, CONSTRAINTS, DISTRIBUTION, GENERATED, METADATA, OPTIONS, PARTITIONS or WATERMARKS
	}

	// CreateMaterialized is CREATE [OR REPLACE|OR REFRESH] MATERIALIZED VIEW or STREAMING TABLE.
	CreateMaterialized struct {
		Span
		Or           string // REPLACE, REFRESH or empty
		Streaming    bool
		IfNotExists  bool
		View         Name
		Columns      []*ColumnDef // their Type may be nil
		PrimaryKey   []Ident
		Expectations []*Expectation
		PartitionBy  []Ident
		ClusterBy    *ClusterBy // AUTO is read as NONE
		Comment      *Literal
		Options      []*Option // of WITH
		Properties   []*Option // of TBLPROPERTIES
		Schedule     *Schedule
		Freshness    Expr    // of FRESHNESS or TARGET_LAG; the word DOWNSTREAM becomes a string
		Flows        []*Flow // of the FLOW clauses of a streaming table
		Query        *Query  // nil for a streaming table that only flows write
	}

	// Expectation is CONSTRAINT name EXPECT (condition) [ON VIOLATION action].
	Expectation struct {
		Span
		Name        Ident
		Condition   Expr
		OnViolation string // DROP ROW, FAIL UPDATE or empty
	}

	// Schedule is SCHEDULE [REFRESH] EVERY number unit, or SCHEDULE [REFRESH] CRON 'times' [AT TIME ZONE 'zone'].
	Schedule struct {
		Span
		Every      int64
		Unit       string // singular, as HOUR
		Cron, Zone *Literal
	}

	// StatementSet is EXECUTE STATEMENT SET BEGIN .. END, or BEGIN STATEMENT SET; .. END.
	StatementSet struct {
		Span
		Inserts []*Insert
	}

	// Set is SET 'key' = 'value', with or without the quotes. In DuckDB's dialect such a statement is Local.
	Set struct {
		Span
		Option *Option
	}
)

func (*DeclareTable) isStatement()       {}
func (*CreateMaterialized) isStatement() {}
func (*StatementSet) isStatement()       {}
func (*Set) isStatement()                {}

// The parts of streaming queries.
type (
	// Hint is name or name(arguments) in a comment that starts with a plus sign, after SELECT or the name of a table.
	Hint struct {
		Span
		Name Ident
		Args []*Option
	}

	// TableArg is TABLE name or TABLE (query) among the arguments of a table function, with its PARTITION BY and
	// ORDER BY. A subquery among the arguments of TUMBLE, HOP, CUMULATE and SESSION is read as one too.
	TableArg struct {
		Span
		Table       Table // a *TableName or *DerivedTable, without an alias
		PartitionBy []Expr
		OrderBy     []*Order
	}

	// Watermarked is Spark's table WATERMARK value [AS name] DELAY OF interval. An alias belongs to Table, on
	// whichever side of the clause it is written.
	Watermarked struct {
		Span
		Table Table
		X     Expr
		As    Ident
		Delay Expr
	}

	// MatchRecognize is table MATCH_RECOGNIZE (..) [alias].
	MatchRecognize struct {
		Span
		Table        Table
		PartitionBy  []Expr
		OrderBy      []*Order
		Measures     []*SelectItem
		RowsPerMatch string // ONE ROW, ALL ROWS or empty
		Show         string // SHOW EMPTY MATCHES, OMIT EMPTY MATCHES, WITH UNMATCHED ROWS, SHOW TIMEOUT MATCHES or empty
		Skip         string // after AFTER MATCH SKIP: PAST LAST ROW, TO NEXT ROW, TO FIRST, TO LAST or empty
		SkipTo       Ident  // the variable of TO FIRST and TO LAST; SKIP TO a is read as SKIP TO LAST a
		Pattern      *Pattern
		Within       Expr
		Subsets      []*Subset
		Define       []*Definition
		Alias        Alias
	}

	// Subset is name = (variables) in MATCH_RECOGNIZE.
	Subset struct {
		Span
		Name      Ident
		Variables []Ident
	}

	// Definition is variable AS condition in MATCH_RECOGNIZE.
	Definition struct {
		Span
		Name      Ident
		Condition Expr
	}

	// Pattern is a row pattern or a part of one. Parentheses only group, and have no node.
	Pattern struct {
		Span
		Kind      PatternKind
		Name      Ident      // of PatternVariable and PatternNot
		Items     []*Pattern // exactly one for PatternRepeat and PatternExclude
		Min, Max  int        // of PatternRepeat; Max is Unbounded for *, + and {n,}
		Reluctant bool       // of PatternRepeat
	}
)

// Unbounded is the Max of a quantifier without an upper bound.
const Unbounded = -1

// A PatternKind is what a Pattern is.
type PatternKind uint8

// The kinds of patterns.
const (
	PatternVariable    PatternKind = iota
	PatternSequence                // a b; () has no items
	PatternAlternation             // a | b
	PatternRepeat                  // a*, a+, a?, a{n}, a{n,m}, each reluctant with a further ?
	PatternNot                     // [^a]: not followed by a
	PatternExclude                 // {- a -}
	PatternPermute                 // PERMUTE(a, b)
	PatternStart                   // ^
	PatternEnd                     // $
)

func (*TableArg) isExpr()        {}
func (*Watermarked) isTable()    {}
func (*MatchRecognize) isTable() {}
