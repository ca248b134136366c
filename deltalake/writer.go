package deltalake

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sort"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/internal/parquet"
)

// WriteOptions configures operations that write rows. A zero field means its
// default.
type WriteOptions struct {
	File         FileOptions
	TargetBytes  int64 // of a data file, roughly; delta.targetFileSize or 128 MiB
	MaxOpen      int   // partitions written at once; beyond it the largest is closed; 64
	Buffer       int64 // bytes of rows that wait where partitions are more than MaxOpen; 64 MiB
	UserMetadata string
	MergeSchema  bool           // add columns that the table lacks
	TimeZone     *time.Location // of times without one that go into columns of type timestamp; nil refuses them
	AppID        string
	AppVersion   int64
	Read         *ReadSet // of the table, from which the rows of an Append, Overwrite or Merge were computed; nil: none
}

// PartitionWriter writes batches that hold all columns of a table, partition
// columns too, to one file per partition at a time. It is confined to one
// goroutine; its memory is MaxOpen row groups, 32 small files and Buffer at most.
type PartitionWriter struct {
	ctx    context.Context
	store  Store
	spec   *FileSpec
	opts   WriteOptions
	pick   []int // data columns in the table's schema
	parts  []int // partition columns in the table's schema
	open   map[string]*openPartition
	ended  []*FileWriter // complete, and yet to be closed
	adds   []*AddFile
	rows   int64
	folder string
	mixed  *mixedRows // nil: partitions are few
	copies bool       // the rows are stored already, or the caller has checked the rules of the table
	apart  bool       // the files are committed by others than this package
}

type openPartition struct {
	values map[string]*string
	w      *FileWriter
}

// NewPartitionWriter prepares a writer; it does no I/O.
func NewPartitionWriter(ctx context.Context, store Store, spec *FileSpec, opts WriteOptions) *PartitionWriter {
	w := newPartitionWriter(ctx, store, spec, opts)
	w.apart = true
	return w
}

// newPartitionWriter is NewPartitionWriter for rows that are complete.
func newPartitionWriter(ctx context.Context, store Store, spec *FileSpec, opts WriteOptions) *PartitionWriter {
	if opts.MaxOpen <= 0 {
		opts.MaxOpen = 64
	}
	if opts.TargetBytes <= 0 {
		opts.TargetBytes = targetBytes(spec.meta)
	}
	if opts.Buffer <= 0 {
		opts.Buffer = 64 << 20
	}
	if len(spec.partition) > 0 && opts.File.RowGroupBytes <= 0 { // there are many at once
		opts.File.RowGroupBytes = min(parquet.DefaultGroupBytes, max(1<<20, 512<<20/int64(opts.MaxOpen)))
	}
	w := &PartitionWriter{ctx: ctx, store: store, spec: spec, opts: opts, open: map[string]*openPartition{}}
	for i, f := range spec.schema.Fields {
		if !column.ContainsFold(spec.meta.PartitionColumns, f.Name) {
			w.pick = append(w.pick, i)
		}
	}
	for _, f := range spec.partition {
		w.parts = append(w.parts, spec.schema.Index(f.Name))
	}
	return w
}

// targetBytes is the size that data files should have.
func targetBytes(m *Metadata) int64 {
	if n, err := parseBytes(m.Configuration["delta.targetFileSize"]); err == nil && n > 0 {
		return n
	}
	return 128 << 20
}

// parseBytes reads sizes such as "100mb" or "1048576".
func parseBytes(text string) (int64, error) {
	s := strings.ToLower(strings.TrimSpace(text))
	unit := int64(1)
	for _, u := range []struct {
		suffix string
		n      int64
	}{{"kb", 1 << 10}, {"mb", 1 << 20}, {"gb", 1 << 30}, {"tb", 1 << 40}, {"k", 1 << 10}, {"m", 1 << 20}, {"g", 1 << 30}, {"b", 1}} {
		if rest, ok := strings.CutSuffix(s, u.suffix); ok {
			s, unit = strings.TrimSpace(rest), u.n
			break
		}
	}
	var n int64
	if _, err := fmt.Sscanf(s, "%d", &n); err != nil || n < 0 || n > (1<<62)/unit {
		return 0, fmt.Errorf("deltalake: %q is not a size such as \"100mb\"", text)
	}
	return n * unit, nil
}

// Write adds the rows of b, which has the table's schema.
func (w *PartitionWriter) Write(b *Batch) error {
	if len(b.Columns) != len(w.spec.schema.Fields) {
		return fmt.Errorf("deltalake: the batch has %d columns, the table %d", len(b.Columns), len(w.spec.schema.Fields))
	}
	if i := slices.Index(b.Columns, nil); i >= 0 {
		return fmt.Errorf("deltalake: the batch lacks column %q", w.spec.schema.Fields[i].Name)
	}
	if b.Len == 0 {
		return nil
	}
	w.rows += int64(b.Len)
	data := &Batch{Schema: w.spec.data, Len: b.Len}
	for _, i := range w.pick {
		data.Columns = append(data.Columns, b.Columns[i])
	}
	if len(w.parts) == 0 {
		return w.write(nil, "", data)
	}
	byKey := map[string]*rowGroup{}
	var groups []*rowGroup
	var key strings.Builder
	texts := make([]*string, len(w.parts))
	for r := range b.Len {
		key.Reset()
		for k, i := range w.parts {
			texts[k] = FormatPartitionValue(b.Columns[i], r)
			if texts[k] == nil || *texts[k] == "" {
				key.WriteString("\x00n")
			} else {
				key.WriteString("\x00v")
				key.WriteString(*texts[k])
			}
		}
		g := byKey[key.String()]
		if g == nil {
			g = &rowGroup{key: key.String(), values: map[string]*string{}}
			for k, f := range w.spec.partition {
				g.values[f.Name] = texts[k]
			}
			byKey[g.key] = g
			groups = append(groups, g)
		}
		g.rows = append(g.rows, int32(r))
	}
	return w.scatter(data, groups)
}

func (w *PartitionWriter) write(values map[string]*string, key string, b *Batch) error {
	p := w.open[key]
	if p == nil {
		if len(w.open) >= w.opts.MaxOpen {
			if err := w.closeLargest(); err != nil {
				return err
			}
		}
		file := w.opts.File
		if w.folder != "" {
			file.Folder = w.folder
		}
		open := newFileWriter
		if w.apart {
			open = NewFileWriter
		}
		fw, err := open(w.ctx, w.store, w.spec, values, file)
		if err != nil {
			return err
		}
		if w.copies {
			fw.rules = nil
		}
		p = &openPartition{values, fw}
		w.open[key] = p
	}
	if err := p.w.Write(b); err != nil {
		return err
	}
	if p.w.Size() >= w.opts.TargetBytes {
		return w.closeOne(key)
	}
	return nil
}

// closeOne ends the file of a partition. Small files of a sink are closed later, many at once.
func (w *PartitionWriter) closeOne(key string) error {
	f := w.open[key].w
	delete(w.open, key)
	w.ended = append(w.ended, f)
	if w.apart && len(w.parts) > 0 && f.Size() <= smallBytes && len(w.ended) < requestsAtOnce {
		return nil
	}
	return w.closeEnded()
}

func (w *PartitionWriter) closeEnded() error {
	adds := make([]*AddFile, len(w.ended))
	var closers errgroup.Group
	for i, f := range w.ended {
		closers.Go(func() (err error) {
			adds[i], err = f.Close()
			return err
		})
	}
	err := closers.Wait()
	w.adds = append(w.adds, slices.DeleteFunc(adds, func(a *AddFile) bool { return a == nil })...)
	w.ended = nil
	return err
}

func (w *PartitionWriter) closeLargest() error {
	var largest string
	size := int64(-1)
	for k, p := range w.open {
		if s := p.w.Size(); s > size || s == size && k < largest {
			largest, size = k, s
		}
	}
	return w.closeOne(largest)
}

// Close ends all files and returns what to commit, in partition order.
func (w *PartitionWriter) Close() ([]*AddFile, error) {
	if err := w.settle(); err != nil {
		return nil, errors.Join(err, w.Abort())
	}
	for _, k := range slices.Sorted(maps.Keys(w.open)) {
		if err := w.closeOne(k); err != nil {
			return nil, errors.Join(err, w.Abort())
		}
	}
	if err := w.closeEnded(); err != nil {
		return nil, errors.Join(err, w.Abort())
	}
	sort.Slice(w.adds, func(i, j int) bool { return w.adds[i].Path < w.adds[j].Path })
	return w.adds, nil
}

// Abort drops the open files and deletes those that were finished.
func (w *PartitionWriter) Abort() error {
	var errs []error
	for _, p := range w.open {
		errs = append(errs, p.w.Abort())
	}
	for _, f := range w.ended {
		errs = append(errs, f.Abort())
	}
	w.open, w.ended, w.mixed = map[string]*openPartition{}, nil, nil
	for _, a := range w.adds {
		errs = append(errs, w.store.Delete(context.WithoutCancel(w.ctx), decodePath(a.Path)))
	}
	w.adds = nil
	return errors.Join(errs...)
}

// Batches makes a source of a few batches.
func Batches(batches ...*Batch) iter.Seq2[*Batch, error] {
	return func(yield func(*Batch, error) bool) {
		for _, b := range batches {
			if !yield(b, nil) {
				return
			}
		}
	}
}
