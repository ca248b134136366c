package sql

import (
	"maps"
	"slices"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/external"
	"github.com/weirstream/weir/sql/internal/journal"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/internal/stmt"
	"github.com/weirstream/weir/sql/internal/verify"
	"github.com/weirstream/weir/sql/internal/write"
	"github.com/weirstream/weir/sql/rangecache"
)

type (
	// An Output takes what statements answer. A result is a call of Columns, one of Row for each row, and one of End.
	// A statement without a result calls Done.
	Output = result.Output
	// A Column of a result has a Name, and a Type of DuckDB's.
	Column = result.Column
	// A List is a parameter of several values, each a text or nil.
	List = stmt.List
	// External is how a session reaches other systems than its lake. With the zero value it reaches none.
	External = external.Systems
	// A Table is what the catalog says of a table or a view.
	Table = lake.Table
	// A TableColumn is a column of a Table.
	TableColumn = lake.TableColumn
	// A RowReader supplies the rows of Session.Load.
	RowReader = write.RowReader
	// A Statement is an entry of the query history. Its format is in docs/internals/format/statements.md.
	Statement = journal.Statement
	// A Verification is the outcome of Session.Verify.
	Verification = verify.Verification
	// A FurtherCheck is the outcome of another check of a view that Session.Verify cannot recompute.
	FurtherCheck = verify.Check
	// VerifyOptions configures Session.Verify.
	VerifyOptions = verify.Options
	// A Verdict says whether a materialized view has the rows of its query.
	Verdict = verify.Verdict

	// A BrokenError is a panic that ended one statement.
	BrokenError = result.BrokenError
	// A NoTableError names a table that does not exist.
	NoTableError = lake.NoTableError
	// A StoppedError says why a statement was ended before it was done.
	StoppedError = journal.StoppedError
	// A TransactionError refuses a statement that a transaction cannot stage.
	TransactionError = lake.TransactionError
)

// The verdicts.
const (
	Equal        = verify.Equal
	Different    = verify.Different
	Unverifiable = verify.Unverifiable
)

// Catalog is the first part of a name such as lake.silver.orders, and the database of PostgreSQL's clients.
const Catalog = lake.Catalog

// NewCache returns a cache for Options.Cache in the folder Options.Temp. A size of 0 means 2 GiB, or a quarter of the
// free space if that is less.
func NewCache(temp string, size int64) (*rangecache.Cache, error) { return duck.NewCache(temp, size) }

// Text returns a value as text; of is its type.
func Text(v any, of string) string { return result.Text(v, of) }

// JSON turns a value into what JSON can hold; of is its type, where it is a column's.
func JSON(v any, of string) any { return result.JSON(v, of) }

// Unbroken calls run, and returns its panic as a *BrokenError.
func Unbroken(run func() error) error { return result.Unbroken(run) }

// Split returns the statements of a text.
func Split(src string) (out []string) {
	for _, span := range syntax.Split(src, syntax.DuckDB) {
		out = append(out, span.Of(src))
	}
	return out
}

// Unused returns which of some parameters no statement of a text has.
func Unused(src string, params map[string]string) []string {
	used := sqltext.ParamNames(sqltext.Lex(src))
	return slices.DeleteFunc(slices.Sorted(maps.Keys(params)), func(name string) bool { return slices.Contains(used, name) })
}
