package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/weirstream/weir/bench/nexmark"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/flink"
)

// A RowCheck compares the final rows of a query on both engines.
type RowCheck struct {
	Partial bool         `json:"partial,omitempty"` // only over the events of the warm-up
	Weir    flink.Digest `json:"weir,omitzero"`
	Flink   flink.Digest `json:"flink,omitzero"`
	Skipped string       `json:"skipped,omitempty"` // why they were not compared
}

// CheckRows runs a query over all events once more on each engine, so that hashing rows is in no measurement.
// It takes only the events of the warm-up if partial is set, or if Flink does not end in time.
func (f *Flink) CheckRows(ctx context.Context, q nexmark.Query, backend flink.Backend, partial bool) (RowCheck, error) {
	c, o := RowCheck{Partial: partial}, f.options
	if partial {
		o.JSON = f.warm.Folder
	}
	columns, err := q.Determined()
	if err != nil {
		return c, err
	}
	if columns == nil {
		return RowCheck{Skipped: "they depend on processing time"}, nil
	}
	text, err := q.Text()
	if err != nil {
		return c, err
	}
	script := f.script(append(o.input().Definitions(q), text), backend)
	script.Digest = columns
	r, err := f.run(script)
	if err != nil {
		return c, err
	}
	if r.TimedOut && !partial {
		return f.CheckRows(ctx, q, backend, true)
	}
	if r.Error != "" {
		return RowCheck{Skipped: "Flink failed: " + r.Error}, nil
	}
	c.Flink = r.Digest
	c.Weir, err = viewDigest(ctx, q, columns, o)
	return c, err
}

// viewDigest runs a query as a view, and returns the digest of some of its columns.
func viewDigest(ctx context.Context, q nexmark.Query, columns []string, o NexmarkOptions) (d flink.Digest, err error) {
	dir, err := os.MkdirTemp("", "weir-bench-*")
	if err != nil {
		return d, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	_, err = Run(ctx, Job{
		Name: q.Name, Build: q.BuildView(builtin.Connectors(), o.input()), Dir: dir,
		Parallelism: o.Parallelism, StateBudget: o.StateBudget, Interval: o.Interval,
	})
	if err != nil {
		return d, err
	}
	store := deltalake.NewFolderStore(filepath.Join(dir, "lake", nexmark.View))
	table, err := deltalake.Open(ctx, store, deltalake.TableOptions{})
	if err != nil {
		return d, err
	}
	vectors, values := make([]*column.Vector, len(columns)), make([]string, len(columns))
	for b, err := range table.Latest().Scan(ctx, deltalake.ScanOptions{}) {
		if err != nil {
			return d, err
		}
		for k, name := range columns {
			vectors[k] = b.Column(name)
			if vectors[k] == nil {
				return d, fmt.Errorf("bench: the view of %s has no column %s", q.Name, name)
			}
		}
		for i := range b.Len {
			for k, v := range vectors {
				values[k] = flinkText(column.ScalarAt(v, i))
			}
			d.Add(values...)
		}
	}
	return d, nil
}

// flinkText spells a value of the types that Nexmark has as flink.Digest wants it.
func flinkText(x column.Scalar) string {
	switch x.Kind {
	case column.NullScalar:
		return flink.DigestNull
	case column.TimeScalar:
		return time.UnixMicro(x.Int).UTC().Format("2006-01-02 15:04:05.000000")
	default:
		return x.Text()
	}
}
