package matview

import (
	"context"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/external"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/stmt"
	"github.com/weirstream/weir/sql/streaming"
)

// Session is what a Refresher needs from the session whose statements it serves.
type Session interface {
	// PreparePrinted makes a query of a printed one, and registers its callbacks.
	PreparePrinted(ctx context.Context, printed *ducksql.Query) (duck.Query, error)
	// Printable describes an item of FROM to the printer.
	Printable(ctx context.Context, f *stmt.Fragment, x syntax.Table) (*ducksql.Table, error)
	// Definition compiles the script of a view with the session's connectors and functions.
	Definition(tables streaming.Lake, name, script string) (*Definition, error)
}

// A Refresher recomputes the materialized views that have a schedule.
type Refresher struct {
	session Session
	lake    *lake.Lake
	db      *duck.DB
	loader  *external.Loader
}

// NewRefresher returns the Refresher of a session.
func NewRefresher(session Session, l *lake.Lake, db *duck.DB, loader *external.Loader) *Refresher {
	return &Refresher{session: session, lake: l, db: db, loader: loader}
}
