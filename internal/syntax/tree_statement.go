package syntax

// An Alteration is what an AlterTable does: *RenameTable, *AddColumns, *DropColumns, *RenameColumn, *AlterColumn,
// *SetProperties, *UnsetProperties, *AddConstraint, *DropConstraint, *ClusterBy, *ReplaceColumns or *SetComment.
type Alteration interface {
	Node
	isAlteration()
}

// SCHEMA and NAMESPACE are read as DATABASE in every statement.
type (
	// CreateTable is CREATE [OR REPLACE] TABLE with columns, LIKE another table, or AS a query.
	CreateTable struct {
		Span
		Replace, IfNotExists bool
		MustExist            bool // REPLACE TABLE, without CREATE OR
		External             bool
		Table, Like          Name
		Columns              []*ColumnDef
		Using                Ident
		Options              []Property // without path, which is read as LOCATION
		PartitionBy          []Ident    // those that have a type there are appended to Columns
		ClusterBy            []Ident
		Comment, Location    *Literal
		Properties           []Property
		Query                *Query
	}

	// Property is key = value in TBLPROPERTIES, each with or without quotes.
	Property struct{ Key, Value string }

	// CreateView is CREATE [OR REPLACE] [TEMPORARY] VIEW name [(columns)] AS query.
	CreateView struct {
		Span
		Replace, IfNotExists bool
		Temporary            bool // never in DuckDB's dialect, where such a statement is Local
		Comment              *Literal
		View                 Name
		Columns              []Ident
		Query                *Query
	}

	// AlterView is ALTER VIEW name followed by either RENAME TO or AS query.
	AlterView struct {
		Span
		View, RenameTo Name
		Query          *Query
	}

	// CreateDatabase is CREATE DATABASE.
	CreateDatabase struct {
		Span
		IfNotExists bool
		Database    Ident
	}

	// AlterDatabase is ALTER DATABASE name OWNER TO owner.
	AlterDatabase struct {
		Span
		Database, Owner Ident
	}

	// Drop is DROP TABLE, VIEW, MATERIALIZED VIEW, DATABASE, FUNCTION, TEMPORARY FUNCTION or TEMPORARY VARIABLE.
	// Flink also has TEMPORARY TABLE and TEMPORARY VIEW.
	Drop struct {
		Span
		Kind     string
		IfExists bool
		Name     Name
		Cascade  bool // of a database
	}

	// Use is USE database.
	Use struct {
		Span
		Database Ident
	}

	// Show lists DATABASES or STATEMENTS; the TABLES, VIEWS, USER FUNCTIONS or GRANTS of an optional database; or the COLUMNS,
	// PARTITIONS, TBLPROPERTIES or the CREATE TABLE statement of a table. SHOW CREATE [MATERIALIZED] VIEW is read as the last.
	Show struct {
		Span
		What      string
		Name      Name
		Kind      string        // of the object of GRANTS, as in Grant
		Property  string        // the one that TBLPROPERTIES asks for
		Like      *Literal      // a pattern for the names that are listed
		Partition []*Assignment // the values that PARTITIONS asks for
	}

	// Describe is DESCRIBE TABLE, EXTENDED, HISTORY, DETAIL, DATABASE, FUNCTION or QUERY. DESCRIBE name and SHOW name
	// are read as the first.
	Describe struct {
		Span
		What  string
		Name  Name
		AsOf  *AsOf // of TABLE
		Limit Expr  // of HISTORY
		Query *Query
	}

	// Grant is GRANT rights [(columns)] ON object TO grantees, or REVOKE .. FROM grantees.
	Grant struct {
		Span
		Revoke         bool
		Rights         []string // SELECT, MODIFY, CREATE, USAGE or ALL
		Columns        []Ident
		Kind           string // DATABASE, TABLE, TOPIC or SECRET
		Object         Name
		People, Groups []Ident
		Views          []Name
	}

	// Optimize is OPTIMIZE table [FULL] [WHERE ..] [ZORDER BY (columns)].
	Optimize struct {
		Span
		Table  Name
		Where  Expr
		ZOrder []Ident
		Full   bool
	}

	// Vacuum is VACUUM table [LITE] [RETAIN hours HOURS] [DRY RUN].
	Vacuum struct {
		Span
		Table  Name
		Hours  Expr
		DryRun bool
		Lite   bool
	}

	// Restore is RESTORE [TABLE] table TO a version or time.
	Restore struct {
		Span
		Table Name
		To    *AsOf
	}

	// Truncate is TRUNCATE TABLE.
	Truncate struct {
		Span
		Table     Name
		Partition []*Assignment
	}

	// Refresh is REFRESH TABLE, or ANALYZE TABLE with any kind of statistics.
	Refresh struct {
		Span
		Analyze bool
		Table   Name
	}

	// RefreshView is REFRESH MATERIALIZED VIEW name [FOR JOB 'job' AS 'definition'].
	RefreshView struct {
		Span
		View            Name
		Job, Definition *Literal
	}

	// Cancel is CANCEL 'id'.
	Cancel struct {
		Span
		ID *Literal
	}

	// Explain is EXPLAIN [ANALYZE] query, or EXPLAIN of a statement of streaming SQL.
	Explain struct {
		Span
		Analyze   bool
		Query     *Query
		Statement Statement // instead of a query
	}

	// Transaction begins or ends one. START is read as BEGIN, END as COMMIT and ABORT as ROLLBACK.
	Transaction struct {
		Span
		Action string
		Modes  string // the text after the verb, which is not parsed
	}

	// Copy is COPY (query) TO target, or COPY table [(columns)] TO or FROM target.
	Copy struct {
		Span
		Query   *Query
		Table   Name
		Columns []Ident
		From    bool
		Target  Expr   // a path, or the column STDOUT or STDIN
		Options string // the text after the target, which is not parsed
	}

	// Local is a statement of DuckDB's that affects only its session: SET, RESET, PRAGMA, CREATE of a temporary
	// object, and CREATE or DROP MACRO. It is parsed only up to the name.
	Local struct {
		Span
		Verb string
		Kind string // of what is created or dropped, such as TABLE, VIEW or MACRO
		Name Ident  // the word after SET, RESET and PRAGMA, or the name of the object
		Text string // the whole statement
	}
)

type (
	// AlterTable is ALTER TABLE.
	AlterTable struct {
		Span
		Table  Name
		Change Alteration
	}

	// RenameTable is RENAME TO.
	RenameTable struct {
		Span
		To Name
	}

	// AddColumns is ADD COLUMNS (..).
	AddColumns struct {
		Span
		IfNotExists bool
		Columns     []*NewColumn
	}

	// NewColumn is [parent.]name type [FIRST | AFTER other].
	NewColumn struct {
		Span
		Parent Name
		Def    *ColumnDef
		First  bool
		After  Ident
	}

	// ReplaceColumns is REPLACE COLUMNS (..).
	ReplaceColumns struct {
		Span
		Columns []*ColumnDef
	}

	// SetComment is what COMMENT ON TABLE does.
	SetComment struct {
		Span
		Comment *Literal
	}

	// DropColumns is DROP COLUMNS (..).
	DropColumns struct {
		Span
		IfExists bool
		Columns  []Name
	}

	// RenameColumn is RENAME COLUMN column TO name.
	RenameColumn struct {
		Span
		Column, To Name
	}

	// AlterColumn is ALTER COLUMN, or Hive's CHANGE COLUMN, which repeats the name before the type.
	AlterColumn struct {
		Span
		Column                  Name
		Type                    *Type
		Comment                 Expr
		Default                 Expr
		DropDefault             bool
		SetNotNull, DropNotNull bool
		SyncIdentity, First     bool
		After                   Name
	}

	// SetProperties is SET TBLPROPERTIES.
	SetProperties struct {
		Span
		Properties []Property
	}

	// UnsetProperties is UNSET TBLPROPERTIES.
	UnsetProperties struct {
		Span
		IfExists bool
		Keys     []string
	}

	// AddConstraint is ADD CONSTRAINT name CHECK (condition).
	AddConstraint struct {
		Span
		Name  Ident
		Check Expr
	}

	// DropConstraint is DROP CONSTRAINT.
	DropConstraint struct {
		Span
		IfExists bool
		Name     Ident
	}

	// ClusterBy is CLUSTER BY (columns), or CLUSTER BY NONE.
	ClusterBy struct {
		Span
		Columns []Ident
	}
)

func (*CreateTable) isStatement()    {}
func (*CreateView) isStatement()     {}
func (*AlterView) isStatement()      {}
func (*CreateDatabase) isStatement() {}
func (*AlterDatabase) isStatement()  {}
func (*Drop) isStatement()           {}
func (*Use) isStatement()            {}
func (*Show) isStatement()           {}
func (*Describe) isStatement()       {}
func (*Grant) isStatement()          {}
func (*Optimize) isStatement()       {}
func (*Vacuum) isStatement()         {}
func (*Restore) isStatement()        {}
func (*Truncate) isStatement()       {}
func (*Refresh) isStatement()        {}
func (*RefreshView) isStatement()    {}
func (*Cancel) isStatement()         {}
func (*Explain) isStatement()        {}
func (*Transaction) isStatement()    {}
func (*Copy) isStatement()           {}
func (*Local) isStatement()          {}
func (*AlterTable) isStatement()     {}

func (*RenameTable) isAlteration()     {}
func (*AddColumns) isAlteration()      {}
func (*DropColumns) isAlteration()     {}
func (*RenameColumn) isAlteration()    {}
func (*AlterColumn) isAlteration()     {}
func (*SetProperties) isAlteration()   {}
func (*UnsetProperties) isAlteration() {}
func (*AddConstraint) isAlteration()   {}
func (*DropConstraint) isAlteration()  {}
func (*ClusterBy) isAlteration()       {}
func (*ReplaceColumns) isAlteration()  {}
func (*SetComment) isAlteration()      {}
