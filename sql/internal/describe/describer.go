package describe

import (
	"context"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// Session is what a Describer needs from the session whose statements it serves.
type Session interface {
	// Answer gives the result of a query to the user's output, which may be a cursor.
	Answer(ctx context.Context, q duck.Query, out result.Output) error
	// Target opens a table for which the statement needs some rights, and returns its full name.
	Target(
		ctx context.Context, f *stmt.Fragment, table syntax.Name, need ...catalog.Right,
	) (string, *deltalake.Table, error)
}

// A Describer answers SHOW and DESCRIBE.
type Describer struct {
	session Session
	lake    *lake.Lake
}

// New returns the Describer of a session.
func New(session Session, l *lake.Lake) *Describer {
	return &Describer{session: session, lake: l}
}
