package pgwire

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/index"
	"github.com/weirstream/weir/sql/internal/lookup"
)

// A fastPath answers the lookups of one connection from the server's indexes. It reports no mistakes: where anything
// is wrong or in doubt, it sends nothing and the session runs the statement.
//
// In a transaction that keeps versions, the session chooses the version of a table as it does for a query, and the
// index answers only with that one. So the two paths agree, and conflicts are found as without an index.
type fastPath struct {
	c *conn
	// epoch grows with each statement of the session, which may change settings and what names mean.
	epoch   int
	writing bool          // the open batch or transaction may have written
	written time.Duration // when the last such one had ended, as index.Freshness.After
	scanned time.Duration // when the open transaction last read from the lake
	// held has the versions that the transaction keeps, as far as lookups have asked during this epoch.
	held map[catalog.Object]deltalake.Fingerprint

	args  []lookup.Arg
	batch *column.Batch
	rows  []int // of batch
	out   answer
}

// An indexPlan is how an index answers a statement during one epoch.
type indexPlan struct {
	*lookup.Plan
	handle *index.Handle
	table  catalog.Object
	epoch  int
}

// keptRows bounds the keys and rows of a lookup whose buffers a prepared statement keeps.
const keptRows = 256

// plan returns nil unless an index has the statement's rows, and the user may read them now.
func (f *fastPath) plan(ctx context.Context, st *statement) *indexPlan {
	c := f.c
	if st.lookup == nil || f.mayHaveWritten() || c.failed || c.batch.implicit {
		return nil
	}
	if st.plan == nil || st.plan.epoch != f.epoch || st.plan.handle.Stale() {
		st.plan = f.newPlan(ctx, st.lookup)
	}
	if st.plan == nil || !f.maySelect(ctx, st.plan.table) || !f.hold(ctx, st) {
		return nil
	}
	return st.plan
}

func (f *fastPath) mayHaveWritten() bool { return f.writing || f.c.sql.Transaction().Changed() }

// hold adds the table of a lookup to held, if the transaction keeps versions. It reports false after an error.
func (f *fastPath) hold(ctx context.Context, st *statement) bool {
	tx := f.c.sql.Transaction()
	if _, held := f.held[st.plan.table]; held || !tx.Open() {
		return true
	}
	tx.Modes = f.c.settings.modes()
	if !tx.Repeatable() {
		return true
	}
	version, err := tx.Hold(ctx, st.lookup.Table)
	if err == nil {
		f.held[st.plan.table] = version
		f.noteScan()
	}
	return err == nil
}

// noteScan keeps later lookups of the transaction from seeing an older version than the session has just seen.
func (f *fastPath) noteScan() {
	if f.c.server.Indexes != nil && f.c.sql.Transaction().Open() {
		f.scanned = f.c.server.Indexes.Now()
	}
}

// freshness returns which versions of a table a lookup accepts.
func (f *fastPath) freshness(table catalog.Object) index.Freshness {
	accepted := index.Freshness{MaxLag: f.c.settings.maxLag, After: f.written, Wait: true}
	if f.c.sql.Transaction().Open() {
		// A pool may give the transaction another connection than the one on which its program has just written.
		accepted.After, accepted.Exactly = max(f.scanned, time.Duration(f.c.server.written.Load())), f.held[table]
	}
	return accepted
}

func (f *fastPath) newPlan(ctx context.Context, q *lookup.Query) *indexPlan {
	c := f.c
	if q.Dialect != c.settings.grammar || strings.HasPrefix(strings.ToLower(q.Table[0].Name), "pg_") {
		return nil
	}
	database, table, ok := c.sql.InCatalog(ctx, q.Table)
	on := catalog.OnTable(database, table)
	if !ok || c.settings.maxLag > 0 && !f.maySelect(ctx, on) { // with a bound, Find may start to build an index
		return nil
	}
	handle := c.server.Indexes.Find(database, table, q.KeyColumns, c.settings.maxLag)
	if handle == nil {
		return nil
	}
	plan := q.Bind(handle.Schema(), c.sql.TimeZone())
	if plan == nil {
		return nil
	}
	return &indexPlan{plan, handle, on, f.epoch}
}

func (f *fastPath) maySelect(ctx context.Context, table catalog.Object) bool {
	who, err := f.c.who(ctx)
	if err != nil {
		return false
	}
	rights, err := f.c.server.Indexes.Rights(ctx)
	return err == nil && rights.Decide(who, table, catalog.Select) == nil
}

// search sets batch and rows, and reports whether the index is recent enough.
func (f *fastPath) search(plan *indexPlan, keys []*column.Vector) bool {
	f.rows = f.rows[:0]
	_, ok := plan.handle.Lookup(keys, f.freshness(plan.table), func(batch *column.Batch, i int) bool {
		f.batch, f.rows = batch, append(f.rows, i)
		return true
	})
	return ok
}

// currentPlan is plan for describing a statement. An index that lags may have old columns.
func (f *fastPath) currentPlan(ctx context.Context, st *statement) *indexPlan {
	if plan := f.plan(ctx, st); plan != nil && f.search(plan, plan.NoKeys()) {
		return plan
	}
	return nil
}

// inferTypes does what conn.inferTypes would, or reports false.
func (f *fastPath) inferTypes(ctx context.Context, st *statement) bool {
	plan := f.currentPlan(ctx, st)
	if plan == nil {
		return false
	}
	types := slices.Clone(st.types)
	for i, of := range plan.ParamTypes(len(types)) {
		switch {
		case types[i] != 0:
		case of == "":
			return false
		default:
			types[i] = paramOID(of)
		}
	}
	st.types = types
	return true
}

// execute does what conn.execute would, or reports false.
func (f *fastPath) execute(ctx context.Context, p *portal, limit int64) (done bool, err error) {
	c, st := f.c, p.of
	plan := f.plan(ctx, st)
	if plan == nil || p.rows != nil || st.cols != nil && !slices.EqualFunc(st.cols, plan.Columns, looksTheSame) {
		return false, nil
	}
	keys, ok := f.keys(plan, p)
	ok = ok && f.search(plan, keys)
	batch, rows := f.batch, f.rows
	if !ok || max(keys[0].Len, len(rows)) > keptRows {
		st.plan, f.batch, f.rows = nil, nil, nil
	}
	if ok {
		rows, ok = plan.Arrange(batch, rows, f.args)
	}
	if !ok {
		return false, nil
	}
	catalog.Observe(ctx, catalog.Event{Action: "read", On: plan.table})
	c.activity.lookups.Add(1)
	out := &f.out
	*out = answer{c: c, of: st, formats: p.formats}
	p.rows = &sql.Cursor{Cols: plan.Columns}
	if limit <= 0 || int64(len(rows)) <= limit {
		err = plan.Send(batch, rows, out)
	} else if err = plan.Send(batch, rows, p.rows); err == nil {
		err = out.page(ctx, p.rows, limit)
	}
	if err == nil {
		out.finish(p, st.command)
	}
	return true, err
}

// keys sets args, and returns what Plan.Keys does.
func (f *fastPath) keys(plan *indexPlan, p *portal) ([]*column.Vector, bool) {
	f.args = f.args[:0]
	for _, param := range p.params {
		f.args = append(f.args, lookup.Arg{Type: argType(param.oid), Value: param.value})
	}
	return plan.Keys(f.args)
}

// explain says whether an index would answer the query of an EXPLAIN now, if that has the form of a lookup.
func (f *fastPath) explain(ctx context.Context, p *portal) {
	toks := syntax.Lex(p.of.text, f.c.settings.grammar)
	i := slices.IndexFunc(toks, func(t syntax.Token) bool { return t.Is("select") })
	if i < 0 || i > 2 { // only a word such as ANALYZE may come between
		return
	}
	if st := f.c.newStatement(p.of.text[toks[i].From:]); st.lookup != nil {
		text := f.verdict(ctx, st, p)
		f.c.Send(&pgproto3.NoticeResponse{Severity: "NOTICE", SeverityUnlocalized: "NOTICE", Code: "00000", Message: text})
		f.batch, f.rows = nil, nil
	}
}

// verdict takes the steps of execute, and names the first that declines.
func (f *fastPath) verdict(ctx context.Context, st *statement, p *portal) string {
	const none = "no index answers this query: "
	plan := f.plan(ctx, st)
	switch {
	case f.mayHaveWritten():
		return none + "its transaction has written, so commit that first"
	case f.c.batch.implicit || !f.c.batch.allowsLookup(p.of):
		return none + "it is in a transaction with the statements that were sent with it, so send it by itself"
	case f.c.settings.maxLag < 0:
		return none + "the connection has set max_lag to 0"
	case plan == nil:
		return none + "it needs one that begins with (" + strings.Join(st.lookup.KeyColumns, ", ") +
			"), has a max_lag and is built, and columns of the types that lookups support"
	}
	keys, ok := f.keys(plan, p)
	if !ok {
		return none + "it needs at most 10,000 keys of exactly the column's type, which is not floating-point; " +
			"send a uuid as a string"
	}
	if !f.search(plan, keys) {
		return none + plan.handle.Name() +
			" lags, lacks the version that the transaction sees, or has more than 4 MiB of rows for the keys"
	}
	if _, ok := plan.Arrange(f.batch, f.rows, f.args); !ok {
		return none + "it sorts nulls, or its LIMIT is not a plain integer"
	}
	return "the index " + plan.handle.Name() + " answers this query; the plan applies when it cannot"
}

func looksTheSame(a, b sql.Column) bool {
	return a == b || a.Name == b.Name && oidOf(a.Type) == oidOf(b.Type)
}

// argType returns the type that param.typed gives a parameter, or exprRewriter.array its elements.
func argType(oid uint32) string {
	switch oid {
	case 0, pgtype.TextOID, pgtype.VarcharOID:
		return "VARCHAR"
	case pgtype.ByteaOID, pgtype.ByteaArrayOID:
		return "BLOB"
	case pgtype.NumericOID, pgtype.NumericArrayOID:
		return "DECIMAL"
	case pgtype.TimestampOID:
		return "TIMESTAMP"
	}
	return paramCasts[oid].duck
}

// settle is called when a transaction has ended, or a batch outside of one, so that all its writes are committed.
func (f *fastPath) settle() {
	f.scanned = 0
	if s := f.c.server; f.writing && s.Indexes != nil {
		s.mu.Lock() // so that the time never goes back
		defer s.mu.Unlock()
		f.writing, f.written = false, s.Indexes.Now()
		s.written.Store(int64(f.written))
	}
}
