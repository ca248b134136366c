package syntax

// A Statement is a node that can be run.
type Statement interface {
	Node
	isStatement()
}

// A Match says to which rows a clause of MERGE applies.
type Match string

// The kinds of matches. NOT MATCHED BY TARGET is read as NOT MATCHED.
const (
	Matched            Match = "MATCHED"
	NotMatched         Match = "NOT MATCHED"
	NotMatchedBySource Match = "NOT MATCHED BY SOURCE"
)

type (
	// Insert is [WITH ..] INSERT INTO or INSERT OVERWRITE.
	Insert struct {
		Span
		With         *With
		Overwrite    bool
		EvolveSchema bool // WITH SCHEMA EVOLUTION
		Table        Name
		Hints        []*Hint
		Partition    []*Assignment // the value is nil for a column whose values the query supplies
		Columns      []Ident
		ByName       bool
		ReplaceWhere Expr
		Query        *Query
	}

	// InsertDirectory is [WITH ..] INSERT {OVERWRITE [LOCAL] | INTO [NEW]} DIRECTORY [path] USING format [OPTIONS (..)]
	// [PARTITIONED BY (columns)] query.
	InsertDirectory struct {
		Span
		With    *With
		Local   bool
		Path    Expr // nil if it is one of the options
		Format  Ident
		Options []Property
		Query   *Query

		Append, New bool // INTO, and INTO NEW
		PartitionBy []Ident
	}

	// Update is [WITH ..] UPDATE table [alias] SET .. [FROM ..] [WHERE ..].
	Update struct {
		Span
		With  *With
		Table Name
		Alias Ident
		Set   []*Assignment
		From  []Table
		Where Expr
	}

	// Delete is [WITH ..] DELETE FROM table [alias] [USING ..] [WHERE ..].
	Delete struct {
		Span
		With  *With
		Table Name
		Alias Ident
		Using []Table
		Where Expr
	}

	// Merge is [WITH ..] MERGE [WITH SCHEMA EVOLUTION] INTO table [alias] USING source ON .. WHEN ...
	Merge struct {
		Span
		With         *With
		EvolveSchema bool
		Table        Name
		Alias        Ident
		Source       Table // never a *Join or *LateralView, unless it is written in parentheses
		On           Expr
		Clauses      []*MergeClause
	}

	// MergeClause is WHEN match [AND condition] THEN action.
	MergeClause struct {
		Span
		Match  Match
		If     Expr
		Action string        // UPDATE, DELETE or INSERT
		Set    []*Assignment // also the columns and values of INSERT; nil for UPDATE SET * and INSERT *
	}

	// Assignment is column = value. The name may start with the table and end with fields.
	Assignment struct {
		Span
		Column Name
		Value  Expr
	}
)

func (*Raw) isStatement()             {}
func (*Query) isStatement()           {}
func (*Insert) isStatement()          {}
func (*InsertDirectory) isStatement() {}
func (*Update) isStatement()          {}
func (*Delete) isStatement()          {}
func (*Merge) isStatement()           {}
