package sql

import (
	"context"
	"time"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/ddl"
	"github.com/weirstream/weir/sql/internal/describe"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/external"
	"github.com/weirstream/weir/sql/internal/matview"
	"github.com/weirstream/weir/sql/internal/sparksql"
	"github.com/weirstream/weir/sql/internal/stmt"
	"github.com/weirstream/weir/sql/internal/verify"
	"github.com/weirstream/weir/sql/internal/write"
	"github.com/weirstream/weir/sql/streaming"
)

// assemble makes the parts of a session whose lake is open.
func (s *Session) assemble() {
	h := host{s}
	s.tx = &Transaction{s: s, staging: s.lake.Tx}
	s.printer = sparksql.NewPrinter(s.db)
	s.loader = external.NewLoader(s.lake, s.db, s.opts.External)
	s.external = external.NewReader(h, s.lake, s.db, s.printer, s.settings)
	s.writer = write.New(h, s.lake, s.db, s.printer, s.settings, s.external)
	s.ddl = ddl.New(h, s.lake, s.db, s.printer, s.settings, s.external, s.writer, s.opts.resolve)
	s.describer = describe.New(h, s.lake)
	s.refresher = matview.NewRefresher(h, s.lake, s.db, s.loader)
	s.checker = verify.New(h, s.lake, s.db, s.loader, s.opts.Verify)
}

// A host is a session as its parts see it. It implements the interface that each of them declares, so that those
// methods stay out of the exported API.
type host struct{ s *Session }

func (h host) Prepare(ctx context.Context, f *stmt.Fragment) (duck.Query, error) {
	return h.s.prepare(ctx, f)
}

func (h host) Probe(ctx context.Context, f *stmt.Fragment) (duck.Query, error) {
	read, scans := h.s.read, h.s.scans
	defer func() { h.s.read, h.s.scans = read, scans }()
	return h.s.prepare(ctx, f)
}

func (h host) PrepareText(ctx context.Context, text string) (duck.Query, error) {
	return h.s.prepareText(ctx, text)
}

func (h host) PreparePrinted(ctx context.Context, printed *ducksql.Query) (duck.Query, error) {
	return h.s.preparePrinted(ctx, printed)
}

func (h host) Printable(ctx context.Context, f *stmt.Fragment, x syntax.Table) (*ducksql.Table, error) {
	return h.s.printable(ctx, f, x)
}

func (h host) SparkOptions(ctx context.Context, f *stmt.Fragment) ducksql.Options {
	return h.s.translator.options(ctx, f)
}

func (h host) SelectSpark(
	ctx context.Context, f *stmt.Fragment, q *syntax.Query, o ducksql.Options,
) (*duck.Selection, error) {
	return h.s.translator.selection(ctx, f, q, o)
}

func (h host) Answer(ctx context.Context, q duck.Query, out Output) error {
	return h.s.answer(ctx, q, out)
}

func (h host) Target(
	ctx context.Context, f *stmt.Fragment, table syntax.Name, need ...catalog.Right,
) (string, *deltalake.Table, error) {
	return h.s.target(ctx, f, table, need...)
}

func (h host) NotTemporary(ctx context.Context, f *stmt.Fragment, table syntax.Name) error {
	return h.s.notTemporary(ctx, f, table)
}

func (h host) Forget(ctx context.Context, path []string) error {
	return h.s.forget(ctx, path)
}

func (h host) Disambiguate(ctx context.Context, t stmt.Ref) (stmt.Ref, error) {
	return h.s.apart(ctx, t)
}

func (h host) WithAbsolutePaths(ctx context.Context, f *stmt.Fragment) (string, error) {
	return h.s.rooted(ctx, f)
}

func (h host) ViewColumns(
	ctx context.Context, view stmt.Ref, body *stmt.Fragment, distinct bool,
) ([]deltalake.Field, error) {
	return h.s.viewColumns(ctx, view, body, distinct)
}

func (h host) Definition(tables streaming.Lake, name, script string) (*matview.Definition, error) {
	return h.s.definition(tables, name, script)
}

func (h host) AlreadyWrote(t *deltalake.Table) bool {
	_, ok := t.Latest().TxnVersion(h.s.once)
	return ok && h.s.once != ""
}

func (h host) Once() string { return h.s.once }

func (h host) Began() time.Time { return h.s.began }

func (h host) InStoredText() bool { return len(h.s.open) > 0 }
