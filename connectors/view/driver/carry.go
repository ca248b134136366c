package driver

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	stored "github.com/weirstream/weir/deltalake/view"
)

// A view that continues with another query keeps its build and its rows. Before the first checkpoint of the new query
// is committed, one commit carries the stored rows into the new columns. It sets the new fingerprint, so it is made
// exactly once. Rows keep their ids, so the state stays valid.

// carriesAtOnce bounds the files that are converted concurrently.
const carriesAtOnce = 4

// carriesRows reports whether the sink takes over the state and the rows of another query.
func (t *target) carriesRows() bool { return t.Carry != nil && t.Carry.From != "" }

// isOutdated reports whether a checkpoint was taken by that other query, so that its files have the old columns.
func (t *target) isOutdated(cp *checkpoint) bool { return t.carriesRows() && cp.shape != t.shape() }

// createStaging creates the log for the first checkpoint of a build.
func (t *target) createStaging(ctx context.Context, store deltalake.Store, cp *checkpoint) (*log, error) {
	if t.isOutdated(cp) {
		return nil, stop("the first rows of its previous query are not committed: run that query until they are")
	}
	return t.createLog(ctx, store)
}

// carry makes the commit that converts the stored rows, unless the log has it.
func (c *committer) carry(ctx context.Context, l *log) error {
	info, _ := stored.Describe(l.snap.Protocol(), l.snap.Metadata())
	switch {
	case !c.carriesRows() || info.Fingerprint == c.Fingerprint:
		return nil
	case info.Fingerprint != c.Carry.From:
		return stop("its rows are not those of the query that this change was planned for: apply the change again")
	}
	tx := c.begin("ALTER MATERIALIZED VIEW")
	tx.Parameters = map[string]string{"queryId": c.job()}
	if err := c.redefine(l, tx); err != nil {
		return err
	}
	old := l.snap.Schema()
	changes := c.Carry.ChangesValues(old, c.Schema) || !slices.Equal(l.snap.Metadata().PartitionColumns, c.PartitionBy)
	// A dropped column leaves the files too, or a later column with its name would have its values.
	drops := slices.ContainsFunc(old.Fields, func(f column.Field) bool { return c.Schema.Index(f.Name) < 0 })
	if changes || drops {
		if err := c.convertAll(ctx, l, tx, changes); err != nil {
			return err
		}
	}
	l.files = nil
	if err := c.commit(ctx, l, tx, l.record); err != nil {
		return err
	}
	c.converted = nil
	return nil
}

// convertAll lets a commit replace each file by files with the new columns. A retry converts only the remaining ones.
func (c *committer) convertAll(ctx context.Context, l *log, tx *transaction, dataChange bool) error {
	x, err := l.index(ctx)
	if err != nil {
		return err
	}
	if c.converted == nil {
		c.converted = new(sync.Map)
	}
	files := slices.SortedFunc(maps.Values(x.files), olderFirst)
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(carriesAtOnce)
	for _, f := range files {
		if _, done := c.converted.Load(f.add.Path); done {
			continue
		}
		g.Go(func() error {
			adds, err := c.convert(ctx, l.snap, f)
			if err == nil {
				c.converted.Store(f.add.Path, adds)
			}
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	for _, f := range files {
		tx.remove(f.add, dataChange)
		adds, _ := c.converted.Load(f.add.Path)
		for _, a := range adds.([]*deltalake.AddFile) {
			a.DataChange = dataChange
			tx.Adds = append(tx.Adds, a)
		}
	}
	return nil
}

// A conversion computes the new columns of the rows of one file, and writes a file for each of their partitions.
type conversion struct {
	*target
	programs   []*expr.Program // by column; nil: it is null
	ids        []blockSlot     // of the rows that are yet to come, if they have any
	partitions map[string]*convertedFile
	failed     int // values that could not be computed
}

type convertedFile struct {
	out *deltalake.FileWriter
	ids idList
}

func (t *target) convert(ctx context.Context, s *deltalake.Snapshot, f *dataFile) ([]*deltalake.AddFile, error) {
	v := conversion{target: t, ids: slices.Collect(f.liveIDs(f.ids)), partitions: map[string]*convertedFile{}}
	for i, c := range t.Carry.Columns {
		program, err := compileCarried(c, s.Schema(), t.Schema.Fields[i].Type)
		if err != nil {
			return nil, stop("the column %s cannot be computed for the stored rows: %w", t.Schema.Fields[i].Name, err)
		}
		v.programs = append(v.programs, program)
	}
	err := s.ReadFiles(ctx, []*deltalake.AddFile{f.add}, deltalake.ScanOptions{BatchRows: pageRows},
		func(b *column.Batch) error { return v.write(ctx, v.compute(b)) })
	var adds []*deltalake.AddFile
	for _, p := range v.partitions {
		if err != nil {
			err = errors.Join(err, p.out.Abort())
			continue
		}
		var add *deltalake.AddFile
		add, err = t.closeFile(ctx, p.out, nil, p.ids, inlineTag)
		adds = append(adds, add)
	}
	if v.failed > 0 {
		t.env.Log.Warn("some values of stored rows cannot be computed, and are null", "view", t.name(), "values", v.failed)
	}
	return adds, err
}

func compileCarried(c view.CarriedColumn, old *column.Schema, to *column.Type) (*expr.Program, error) {
	if c.Value != "" {
		var tree expr.Tree
		if err := json.Unmarshal([]byte(c.Value), &tree); err != nil {
			return nil, err
		}
		e, err := dialect.Kernels().FromTree(tree)
		if err != nil {
			return nil, err
		}
		return e.Compile(old, expr.ANSI)
	}
	if c.From == "" {
		return nil, nil
	}
	e := &expr.Expr{Op: "col", Name: []string{c.From}}
	if i := old.Index(c.From); i >= 0 && !old.Fields[i].Type.Equal(to) {
		e = expr.TryCastTo(e, to)
	}
	return e.Compile(old, expr.ANSI)
}

// compute returns the new columns of some rows. A value that fails is null, because the checkpoint is complete already.
func (v *conversion) compute(in *column.Batch) *column.Batch {
	out := column.NewBatch(v.Schema)
	out.Len = in.Len
	for i, f := range v.Schema.Fields {
		program := v.programs[i]
		if program == nil {
			out.Columns[i].AppendNulls(in.Len)
			continue
		}
		if values, err := program.Column(in, f.Type, f.Name); err == nil {
			out.Columns[i] = values
			continue
		}
		row := column.NewBatch(in.Schema)
		for at := range int32(in.Len) {
			row.Reset()
			row.Gather(in, []int32{at})
			if value, err := program.Column(row, f.Type, f.Name); err == nil {
				out.Columns[i].AppendFrom(value, 0)
			} else {
				out.Columns[i].AppendNull()
				v.failed++
			}
		}
	}
	return out
}

func (v *conversion) write(ctx context.Context, b *column.Batch) error {
	by := b.Project(column.NewSchema(v.spec.PartitionFields()...))
	layout, rows := column.NewLayout(by.Schema), map[*convertedFile][]int32{}
	var key []byte
	for i := range b.Len {
		key = layout.Append(key[:0], by.Columns, i)
		p := v.partitions[string(key)]
		if p == nil {
			out, err := deltalake.NewFileWriter(ctx, v.store, v.spec, partitionValues(by, i), v.fileOptions())
			if err != nil {
				return err
			}
			p = &convertedFile{out: out}
			v.partitions[string(key)] = p
		}
		rows[p] = append(rows[p], int32(i))
		if len(v.ids) > 0 {
			p.ids.add(v.ids[0].block, v.ids[0].slot)
			v.ids = v.ids[1:]
		}
	}
	data := b.Project(v.spec.DataSchema())
	for p, at := range rows {
		part := column.NewBatch(data.Schema)
		part.Gather(data, at)
		if err := p.out.Write(part); err != nil {
			return err
		}
	}
	return nil
}
