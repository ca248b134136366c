package external

import (
	"context"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/sparksql"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// Session is what a Reader needs from the session whose statements it serves.
type Session interface {
	// NotTemporary refuses a name that means a temporary table or view.
	NotTemporary(ctx context.Context, f *stmt.Fragment, table syntax.Name) error
	// InStoredText reports whether the text of a view or function is being read, and not the user's statement.
	InStoredText() bool
	// Once returns the idempotency key of the statement, or "".
	Once() string
}

// A Reader gives one statement at a time the rows that are in no version of a Delta table: those of files, of
// Hive tables and of change feeds. It also writes Hive tables and folders.
type Reader struct {
	session  Session
	lake     *lake.Lake
	db       *duck.DB
	printer  *sparksql.Printer
	settings sparksql.Settings

	folder string                  // of the copies; "" until there is one
	copies map[string]string       // their paths, by what they are copies of
	texts  map[string]*decodedText // by their files and options

	histories map[string]*fileHistory // by their paths and filters
	warned    map[string]bool         // see warnOnce
}

// NewReader returns the Reader of a session.
func NewReader(
	session Session, l *lake.Lake, db *duck.DB, printer *sparksql.Printer, settings sparksql.Settings,
) *Reader {
	return &Reader{
		session: session, lake: l, db: db, printer: printer, settings: settings, texts: map[string]*decodedText{},
		histories: map[string]*fileHistory{}, warned: map[string]bool{},
	}
}
