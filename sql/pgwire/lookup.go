package pgwire

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/index"
	"github.com/weirstream/weir/sql/internal/lookup"
)

// A fastPath answers the lookups of one connection from the server's indexes. It reports no mistakes: where anything
// is wrong or in doubt, it sends nothing and the session runs the statement.
type fastPath struct {
	c *conn
	// epoch grows with each statement of the session, which may change settings and what names mean.
	epoch   int
	writing bool          // the open batch or transaction may have written
	written time.Duration // when the last such one had ended, as index.Freshness.After

	args  []lookup.Arg
	batch *column.Batch
	rows  []int // of batch
}

// An indexPlan is how an index answers a statement during one epoch.
type indexPlan struct {
	*lookup.Plan
	handle   *index.Handle
	database string
	epoch    int
}

// keptRows bounds the keys and rows of a lookup whose buffers a prepared statement keeps.
const keptRows = 256

// plan returns nil unless an index has the statement's rows, and the user may read them now.
func (f *fastPath) plan(ctx context.Context, st *statement) *indexPlan {
	c := f.c
	if st.lookup == nil || f.writing || c.failed || c.sql.Transaction().Open() {
		return nil
	}
	if st.plan == nil || st.plan.epoch != f.epoch || st.plan.handle.Stale() {
		st.plan = f.newPlan(ctx, st.lookup)
	}
	if st.plan == nil || !f.maySelect(ctx, st.plan.database) {
		return nil
	}
	return st.plan
}

func (f *fastPath) newPlan(ctx context.Context, q *lookup.Query) *indexPlan {
	c := f.c
	if q.Dialect != c.settings.grammar || strings.HasPrefix(strings.ToLower(q.Table[0].Name), "pg_") {
		return nil
	}
	database, table, ok := c.sql.InCatalog(ctx, q.Table)
	if !ok || c.settings.maxLag > 0 && !f.maySelect(ctx, database) { // with a bound, Find may start to build an index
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
	return &indexPlan{plan, handle, database, f.epoch}
}

func (f *fastPath) maySelect(ctx context.Context, database string) bool {
	who, err := f.c.who(ctx)
	if err != nil {
		return false
	}
	rights, err := f.c.server.Indexes.Rights(ctx)
	return err == nil && rights.May(who, database, catalog.Select) == nil
}

// search sets batch and rows, and reports whether the index is recent enough.
func (f *fastPath) search(plan *indexPlan, keys []*column.Vector) bool {
	f.rows = f.rows[:0]
	freshness := index.Freshness{MaxLag: f.c.settings.maxLag, After: f.written}
	_, ok := plan.handle.Lookup(keys, freshness, func(batch *column.Batch, i int) bool {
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
	f.args = f.args[:0]
	for _, param := range p.params {
		f.args = append(f.args, lookup.Arg{Type: argType(param.oid), Value: param.value})
	}
	keys, ok := plan.Keys(f.args)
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
	c.activity.lookups.Add(1)
	c.differences.suspected = nil
	out := &answer{c: c, of: st, formats: p.formats}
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

func looksTheSame(a, b sql.Column) bool {
	return a == b || a.Name == b.Name && oidOf(a.Type) == oidOf(b.Type)
}

// argType returns the type that param.typed gives a parameter.
func argType(oid uint32) string {
	switch oid {
	case 0, pgtype.TextOID, pgtype.VarcharOID:
		return "VARCHAR"
	case pgtype.ByteaOID:
		return "BLOB"
	case pgtype.NumericOID:
		return "DECIMAL"
	case pgtype.TimestampOID:
		return "TIMESTAMP"
	}
	return paramCasts[oid].duck
}

// settle is called when a batch has ended outside of a transaction, so that all its writes are committed.
func (f *fastPath) settle() {
	if f.writing && f.c.server.Indexes != nil {
		f.writing, f.written = false, f.c.server.Indexes.Now()
	}
}
