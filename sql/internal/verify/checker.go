package verify

import (
	"context"
	"time"

	"github.com/weirstream/weir/internal/coverage"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/external"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/matview"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/streaming"
)

// Session is what a Checker needs from the session whose statements it serves.
type Session interface {
	// PrepareText makes a query of a text in DuckDB's dialect.
	PrepareText(ctx context.Context, text string) (duck.Query, error)
	// PreparePrinted makes a query of a printed one, and registers its callbacks.
	PreparePrinted(ctx context.Context, printed *ducksql.Query) (duck.Query, error)
	// Answer gives the result of a query to the user's output, which may be a cursor.
	Answer(ctx context.Context, q duck.Query, out result.Output) error
	// Definition compiles the script of a view with the session's connectors and functions.
	Definition(tables streaming.Lake, name, script string) (*matview.Definition, error)
}

// Options configures a Checker.
type Options struct {
	// Lineage returns what the coverage of a view records about its inputs. If it is nil, a pass changes no coverage.
	Lineage func(view *plan.Node) []coverage.Input
	// Patience is how long a view that differs from a snapshot of its database may take to catch up with it.
	Patience time.Duration
}

// A Checker compares materialized views with their queries.
type Checker struct {
	session Session
	lake    *lake.Lake
	db      *duck.DB
	loader  *external.Loader
	options Options
}

// New returns the Checker of a session.
func New(session Session, l *lake.Lake, db *duck.DB, loader *external.Loader, o Options) *Checker {
	return &Checker{session: session, lake: l, db: db, loader: loader, options: o}
}
