package write

import (
	"context"
	"time"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/external"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/sparksql"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// Session is what a Writer needs from the session whose statements it serves.
type Session interface {
	// Prepare makes a query of a fragment, and a view of each table that it names.
	Prepare(ctx context.Context, f *stmt.Fragment) (duck.Query, error)
	// Probe is Prepare for a query that reads no rows, and so does not count as a scan.
	Probe(ctx context.Context, f *stmt.Fragment) (duck.Query, error)
	// SparkOptions returns the names that a statement in Spark's dialect sees.
	SparkOptions(ctx context.Context, f *stmt.Fragment) ducksql.Options
	// SelectSpark prepares a query of a statement in Spark's dialect.
	SelectSpark(ctx context.Context, f *stmt.Fragment, q *syntax.Query, o ducksql.Options) (*duck.Selection, error)
	// Target opens a table for which the statement needs some rights, and returns its full name.
	Target(
		ctx context.Context, f *stmt.Fragment, table syntax.Name, need ...catalog.Right,
	) (string, *deltalake.Table, error)
	// Began returns when the statement started.
	Began() time.Time
}

// A Writer runs the statements that change the rows or files of a table. Each makes at most one commit. After a
// *deltalake.ConflictError nothing is committed, and the caller may run the statement again.
type Writer struct {
	session  Session
	lake     *lake.Lake
	db       *duck.DB
	printer  *sparksql.Printer
	settings sparksql.Settings
	external *external.Reader
}

// New returns the Writer of a session.
func New(
	session Session, l *lake.Lake, db *duck.DB, printer *sparksql.Printer, settings sparksql.Settings,
	files *external.Reader,
) *Writer {
	return &Writer{
		session: session, lake: l, db: db, printer: printer, settings: settings, external: files,
	}
}
