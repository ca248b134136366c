package driver

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream/spi"
)

// effectColumn says in the source of a merge what each row does to the table's row of its key. It is left out if all
// rows have the effect ifNewer.
const effectColumn = "weir: effect"

const (
	ifNewer    = iota // it replaces a row with a smaller version
	ifNotOlder        // also one with the same version
	replaces          // any row
	removes           // any row, and it is not written itself
)

// A staged has the rows of an epoch in the three parts that keyedWriter describes.
type staged struct {
	rows                    *deltalake.Batch
	firstDelete, firstLater int32
}

// readStaged reads files and deleted keys that are not in the table yet.
func (c *committer) readStaged(ctx context.Context, snap *deltalake.Snapshot, prepared []files) (s staged, err error) {
	read := func(later bool) error {
		var adds []*deltalake.AddFile
		for _, f := range prepared {
			if f.Later == later {
				adds = append(adds, f.Adds...)
			}
		}
		return snap.ReadFiles(ctx, adds, deltalake.ScanOptions{}, func(b *deltalake.Batch) error {
			s.rows.Gather(b, column.AllRows(b.Len))
			return c.merging.Resize(mergeBytes(s.rows))
		})
	}
	s.rows = deltalake.NewBatch(snap.Schema())
	if err := read(false); err != nil {
		return s, err
	}
	s.firstDelete = int32(s.rows.Len)
	for _, f := range prepared {
		if f.Deleted == "" {
			continue
		}
		if err := c.readDeletes(ctx, f.Deleted, s.rows); err != nil {
			return s, fmt.Errorf("the deleted keys in %s: %w", f.Deleted, err)
		}
	}
	s.firstLater = int32(s.rows.Len)
	return s, read(true)
}

// readDeletes appends a row for each key that stageDeletes wrote. Its other columns are null.
func (c *committer) readDeletes(ctx context.Context, path string, to *deltalake.Batch) error {
	data, err := c.table.Store().Get(ctx, path)
	if errors.Is(err, deltalake.ErrNotFound) {
		return fmt.Errorf("the file is gone, perhaps because of a vacuum: restore an older checkpoint: %w", spi.ErrStop)
	}
	if err != nil {
		return err
	}
	n, used := binary.Uvarint(data)
	keys, err := record.ReadRows(data[max(used, 0):], int(n))
	if err != nil || len(keys) == 0 {
		return fmt.Errorf("the file is damaged: %w", errors.Join(err, spi.ErrStop))
	}
	for i, f := range to.Schema.Fields {
		from := keys[0].Batch.Column(f.Name)
		for k := range keys {
			switch v := to.Columns[i]; {
			case from == nil:
				v.AppendNull()
			case from.Type.Equal(f.Type):
				v.AppendFrom(from, k)
			case !v.AppendScalar(column.ScalarAt(from, k)):
				return fmt.Errorf("column %s is %s in the table and %s in the file: %w", f.Name, f.Type, from.Type, spi.ErrStop)
			}
		}
	}
	to.Len += len(keys)
	return nil
}

// newest returns the row that counts for each key.
func (c *committer) newest(ctx context.Context, snap *deltalake.Snapshot, prepared []files) (*deltalake.Batch, error) {
	s, err := c.readStaged(ctx, snap, prepared)
	if err != nil {
		return nil, err
	}
	type winner struct{ row, effect int32 }
	version, keys := s.rows.Column(c.cfg.version), make([]*deltalake.Vector, len(c.cfg.key))
	for i, k := range c.cfg.key {
		keys[i] = s.rows.Column(k)
	}
	best := map[string]winner{}
	var keep []winner // rows without a key equal none
	var key []byte
rows:
	for i := range int32(s.rows.Len) {
		key = key[:0]
		for _, k := range keys {
			var ok bool
			if key, ok = k.AppendKey(key, int(i)); !ok {
				keep = append(keep, winner{i, ifNewer})
				continue rows
			}
		}
		switch was, ok := best[string(key)]; {
		case i < s.firstDelete:
			if !ok || !c.cfg.inOrder && compare(version, i, was.row) > 0 {
				best[string(key)] = winner{i, ifNewer}
			}
		case i < s.firstLater:
			best[string(key)] = winner{i, removes}
		case c.cfg.inOrder || was.effect == removes:
			best[string(key)] = winner{i, replaces}
		case !ok || compare(version, i, was.row) >= 0:
			best[string(key)] = winner{i, max(was.effect, ifNotOlder)}
		}
	}
	keep = slices.AppendSeq(keep, maps.Values(best))
	slices.SortFunc(keep, func(a, b winner) int { return int(a.row - b.row) })
	at, effects := make([]int32, len(keep)), deltalake.NewVector(deltalake.Of(deltalake.KindInteger))
	for i, w := range keep {
		at[i] = w.row
		effects.AppendInt(w.effect)
	}
	out := deltalake.NewBatch(s.rows.Schema)
	out.Gather(s.rows, at)
	if !c.cfg.inOrder && int(s.firstDelete) == s.rows.Len {
		return out, nil
	}
	schema := &deltalake.Schema{Fields: append(slices.Clip(out.Schema.Fields), deltalake.Col(effectColumn, effects.Type))}
	return &deltalake.Batch{Schema: schema, Len: out.Len, Columns: append(out.Columns, effects)}, nil
}

// clauses are what becomes of the rows that newest returns.
func (c *committer) clauses(rows *deltalake.Batch) (clauses []deltalake.MergeClause, err error) {
	parse := func(format string, args ...any) *deltalake.Expr {
		e, wrong := deltalake.ParseExpr(fmt.Sprintf(format, args...))
		err = errors.Join(err, wrong)
		return e
	}
	version, effect := quoted(c.cfg.version), "source."+quoted(effectColumn)
	wins := fmt.Sprintf("source.%[1]s > target.%[1]s", version)
	var gone []string
	var set map[string]*deltalake.Expr // nil: all columns of the source
	if rows.Column(effectColumn) != nil {
		set = map[string]*deltalake.Expr{}
		for _, f := range rows.Schema.Fields[:len(rows.Schema.Fields)-1] {
			if !makes(&f) || columnFor(c.cols, f.Name) != nil {
				set[f.Name] = parse("source.%s", quoted(f.Name))
			}
		}
		wins = fmt.Sprintf("%[1]s OR %[2]s >= %[3]d OR %[2]s = %[4]d AND source.%[5]s = target.%[5]s", wins, effect, replaces, ifNotOlder, version)
		gone = append(gone, fmt.Sprint(effect, " = ", removes))
	}
	if c.cfg.inOrder {
		wins = "TRUE"
	}
	if c.cfg.deleted != "" {
		gone = append(gone, "source."+quoted(c.cfg.deleted)+" IS TRUE")
	}
	clauses = []deltalake.MergeClause{{Action: deltalake.MatchedUpdate, If: parse("%s", wins), Set: set}, {Action: deltalake.NotMatchedInsert, Set: set}}
	if either := strings.Join(gone, " OR "); either != "" {
		clauses[1].If = parse("NOT (%s)", either)
		clauses = slices.Insert(clauses, 0, deltalake.MergeClause{Action: deltalake.MatchedDelete, If: parse("(%s) AND (%s)", wins, either)})
	}
	return clauses, err
}
