package ddl

import (
	"context"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/external"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/sparksql"
	"github.com/weirstream/weir/sql/internal/stmt"
	"github.com/weirstream/weir/sql/internal/write"
)

// Session is what an Executor needs from the session whose statements it serves.
type Session interface {
	// Target opens a table for which the statement needs some rights, and returns its full name.
	Target(
		ctx context.Context, f *stmt.Fragment, table syntax.Name, need ...catalog.Right,
	) (string, *deltalake.Table, error)
	// NotTemporary refuses a name that means a temporary table or view.
	NotTemporary(ctx context.Context, f *stmt.Fragment, table syntax.Name) error
	// Forget drops what the session keeps of a name that no longer exists.
	Forget(ctx context.Context, path []string) error
	// Disambiguate tells a name from those that differ from it only in letter case.
	Disambiguate(ctx context.Context, t stmt.Ref) (stmt.Ref, error)
	// WithAbsolutePaths writes a query so that it reads the same files from every folder.
	WithAbsolutePaths(ctx context.Context, f *stmt.Fragment) (string, error)
	// ViewColumns checks the query of a new view. With distinct, its columns must have different names.
	ViewColumns(ctx context.Context, view stmt.Ref, body *stmt.Fragment, distinct bool) ([]deltalake.Field, error)
	// AlreadyWrote reports whether an earlier run of the statement has committed to a table.
	AlreadyWrote(t *deltalake.Table) bool
}

// An Executor runs the statements that define tables, views, databases and rights.
type Executor struct {
	session  Session
	lake     *lake.Lake
	db       *duck.DB
	printer  *sparksql.Printer
	settings sparksql.Settings
	external *external.Reader
	writer   *write.Writer
	knows    func(ctx context.Context, name string) (id string, known bool, err error)
}

// New returns the Executor of a session. knows returns the ID of a user, and whether they exist.
func New(
	session Session, l *lake.Lake, db *duck.DB, printer *sparksql.Printer, settings sparksql.Settings,
	files *external.Reader, writer *write.Writer, knows func(ctx context.Context, name string) (id string, known bool, err error),
) *Executor {
	return &Executor{
		session: session, lake: l, db: db, printer: printer, settings: settings, external: files,
		writer: writer, knows: knows,
	}
}
