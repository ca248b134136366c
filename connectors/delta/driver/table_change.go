package driver

import (
	"context"
	"encoding/json"
	"errors"
	"iter"
	"slices"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/rowtype"
	"github.com/weirstream/weir/stream/spi"
)

// CanFollow reports whether a query's reader with some positions can get to the newest version of its table. It cannot
// if that is another table, if the log lacks a version, or if it reads only appends and refuses a commit.
func (s Source) CanFollow(ctx context.Context, env spi.Env, read []dataflow.SplitState) (bool, error) {
	cfg, err := readReading(env.Connector, env.Settings)
	i := slices.IndexFunc(read, func(s dataflow.SplitState) bool { return s.Split == commits })
	if err != nil || i < 0 || cfg.follow == "" {
		return true, err
	}
	var at place
	if err := json.Unmarshal(read[i].Position, &at); err != nil {
		return false, err
	}
	store, err := s.openStore(ctx, cfg, env.Settings)
	if err != nil {
		return false, err
	}
	t, err := deltalake.Open(ctx, store, deltalake.TableOptions{ForgetRemoved: true})
	if errors.Is(err, deltalake.ErrNotFound) { // it may have been renamed
		return true, nil
	}
	if err != nil || t.Latest().Metadata().ID != at.Table {
		return false, err
	}
	next, last := at.firstCommit(), t.Latest().Version()
	for log := t.NewFollower(next); next <= last; {
		c, err := log.Read(ctx, last)
		if gone, ok := errors.AsType[*deltalake.VersionError](err); ok && gone.Gone {
			return false, nil
		}
		if err != nil || c.End == c.First || cfg.follow != spec.FollowAppends || cfg.newRowsBy != nil {
			return true, err
		}
		for ; next < c.End; next++ {
			if _, err := cfg.added(c, next); err != nil {
				return false, nil
			}
		}
	}
	return true, nil
}

// changedRows returns the rows that a commit removes and adds. An upgraded query may read a column that was added
// after its position, and that is null in the versions before.
func (r *reader) changedRows(x *deltalake.Transition) (removed, added iter.Seq2[*column.Batch, error]) {
	names := r.columns(x.To)
	in := func(s *deltalake.Snapshot) []string {
		return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return s.Schema().Index(name) < 0 })
	}
	if x.To.Version() > r.openedAt || r.cfg.columns == nil {
		return x.Rows(r.ctx, names)
	}
	switch from, to := in(x.From), in(x.To); {
	case len(from) == len(names) && len(to) == len(names):
		return x.Rows(r.ctx, names)
	case slices.Equal(from, to):
		removed, added = x.Rows(r.ctx, to)
	default:
		removed = x.From.Scan(r.ctx, deltalake.ScanOptions{Columns: from})
		added = x.To.Scan(r.ctx, deltalake.ScanOptions{Columns: to})
	}
	return r.withNulls(removed), r.withNulls(added)
}

// withNulls gives some batches all the columns that the query reads.
func (r *reader) withNulls(rows iter.Seq2[*column.Batch, error]) iter.Seq2[*column.Batch, error] {
	return func(yield func(*column.Batch, error) bool) {
		for b, err := range rows {
			if err != nil {
				yield(nil, err)
				return
			}
			out := &column.Batch{Schema: new(column.Schema), Len: b.Len}
			for _, name := range r.cfg.columns {
				v := column.NewVector(r.openedWith.Fields[r.openedWith.Index(name)].Type)
				if i := b.Schema.Index(name); i >= 0 {
					v = b.Columns[i]
				} else {
					v.AppendNulls(b.Len)
				}
				out.Schema.Fields, out.Columns = append(out.Schema.Fields, column.Col(name, v.Type)), append(out.Columns, v)
			}
			if !yield(out, nil) {
				return
			}
		}
	}
}

// Written is what the Delta sink of a flow or an SQL job needs of its table.
type Written struct {
	Table       string
	Columns     []column.Field
	PartitionBy []string
	AddsColumns bool
}

// WrittenBy returns what an operator writes, or false if it is no such sink.
func WrittenBy(op *dataflow.Operator) (Written, bool) {
	if op.Kind != dataflow.KindSink || op.Connector == nil || op.Connector.Kind != delta.Kind {
		return Written{}, false
	}
	schema := new(column.Schema)
	cfg, err := read(*op.Connector, map[string]string{"lake.root": "."})
	if err != nil || json.Unmarshal([]byte(cfg.columns), schema) != nil {
		return Written{}, false
	}
	cols := rowtype.RowColumns(schema)
	if cfg.expansion != nil {
		cols, err = cfg.expansion.typed(cols)
	}
	return Written{cfg.path.String(), rowtype.TableSchema(cols).Fields, cfg.partitionBy, cfg.merge}, err == nil
}

// Mismatches says why the rows do not fit a table.
func (w Written) Mismatches(table *column.Schema) []string {
	cols := rowtype.RowColumns(column.NewSchema(w.Columns...))
	keepDoubles(cols, table)
	return mismatches(table.Fields, rowtype.TableSchema(cols).Fields, "")
}

// Stores reports whether a sink can write values of one type to a column of another.
func Stores(to, from *column.Type) bool {
	return accepts(to, from) || to.Kind == column.KindDouble && from.Kind == column.KindDecimal // see keepDoubles
}
