package driver

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unsafe"

	"github.com/weirstream/weir/connectors/internal/changes"
	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/internal/outbox"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/formats/codec"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/jobmem"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/stream/spi"
)

const (
	mirrorWho   = "delta mirror"
	portionSize = 8 << 20 // rows of one object, in bytes
	mirrorAway  = 4       // objects under way to the lake
)

// Mirror is the spi.SinkDriver of kind "delta-mirror". It keeps tables as they are in a database.
//
// What becomes of rows waits in the lake until its checkpoint is complete (docs/internals/format/outbox.md), and longer while
// what was copied is no state of the database yet. The commit sums it up, one version for each table that changed.
type Mirror struct {
	Stores objstore.Openers // can hold the tables and the outbox, besides local folders
	Clock  clock.Clock      // of compactions; nil: the wall clock
}

// Check refuses unknown options, and paths that cannot be resolved.
func (Mirror) Check(c dataflow.Connector, settings map[string]string) error {
	o, err := option.Read(mirrorWho, mirrorOptions, c.Options, nil)
	if err == nil {
		_, err = Locate(o.Text("path"), settings["lake.root"])
	}
	return err
}

// A portion is some of what became of a table's rows, as a checkpoint has it.
type portion struct {
	Table  string         `json:"table"`
	Begin  *column.Schema `json:"begin,omitempty"`  // the table is copied anew, with these columns; there are no rows
	Copy   bool           `json:"copy,omitempty"`   // they are rows of the copy, each with another key
	Object string         `json:"object,omitempty"` // has the rows
	// After is a version of the Delta table that the rows follow; nil where none is known.
	After *deltalake.Fingerprint `json:"after,omitempty"`
}

// mirrored is the writer's part of a checkpoint.
type mirrored struct {
	Copying bool                `json:"copying,omitempty"` // what there is of the tables is no state of the database
	Held    []portion           `json:"held,omitempty"`    // until it is
	Tables  map[string]*binding `json:"tables,omitempty"`
}

// A mirrorWriter is the spi.Writer of a Mirror. It is one alone, for rows have an order.
type mirrorWriter struct {
	*outbox.Stager
	env   spi.Env
	bound mirrorBindings

	// Owned by the turn.
	state mirrored
	made  []portion // of the epoch
	open  []*gathering
}

// A gathering is the rows of a portion that is not full.
type gathering struct {
	table string
	copy  bool
	rows  []record.Row
	bytes int64
}

// encode writes rows in runs with the same columns.
func (g *gathering) encode() (text []byte, err error) {
	for from, to := 0, 0; to < len(g.rows) && err == nil; from = to {
		for to < len(g.rows) && g.rows[to].Batch.Schema == g.rows[from].Batch.Schema {
			to++
		}
		var run []byte
		run, err = record.AppendRows(nil, g.rows[from:to])
		text = binary.AppendUvarint(binary.AppendUvarint(text, uint64(to-from)), uint64(len(run)))
		text = append(text, run...)
	}
	return text, err
}

// OpenWriter opens the outbox.
func (s Mirror) OpenWriter(ctx context.Context, env spi.Env, restored map[int][]byte) (spi.Writer, error) {
	if !codec.IsRow(env.Elem) || env.Parallelism != 1 {
		return nil, fmt.Errorf("%s: it takes the rows of a database's tables from one subtask, not %v from %d", mirrorWho, env.Elem, env.Parallelism)
	}
	w := &mirrorWriter{env: env, bound: mirrorBindings{stores: s.Stores}}
	if text := restored[0]; len(text) > 0 {
		if err := json.Unmarshal(text, &w.state); err != nil {
			return nil, fmt.Errorf("%s: restored state is damaged: %w", mirrorWho, err)
		}
	}
	w.bound.tables, w.bound.prepared, w.bound.changed = map[string]*binding{}, map[dataflow.Epoch][]string{}, map[string]bool{}
	maps.Copy(w.bound.tables, w.state.Tables)
	box, err := outbox.OpenBox(ctx, s.Stores, env, "")
	if err != nil {
		return nil, fmt.Errorf("%s: %w", mirrorWho, err)
	}
	// There is no quota: the commit of a snapshot takes long, and the database would have to keep its log meanwhile.
	w.Stager = outbox.NewStager(box, env, outbox.Staging{
		Who: mirrorWho, Extension: ".rows", Pending: mirrorAway, Memory: jobmem.FromContext(ctx),
	})
	return w, nil
}

// Start removes rows that former attempts left and no complete checkpoint has.
func (w *mirrorWriter) Start(ctx context.Context) error {
	held := map[string]bool{}
	for _, p := range w.state.Held {
		held[p.Object] = true
	}
	return w.Clean(ctx, held)
}

// Write gathers rows by table.
func (w *mirrorWriter) Write(b spi.Batch, from int) (consumed int, err error) {
	if err := w.Err(); err != nil {
		return 0, err
	}
	rows := unsafe.Slice((*record.Row)(b.Base()), b.Len())[from:]
	for at, run := range record.Runs(rows) {
		for _, g := range slices.Clone(w.open) {
			if g.bytes < portionSize {
				continue
			}
			if !w.Ready() {
				return at, nil
			}
			w.stage(g)
		}
		for some := rows[at : at+len(run.At)]; len(some) > 0; {
			n := alike(some)
			w.take(some[:n])
			some = some[n:]
		}
	}
	return len(rows), nil
}

// alike returns how many of the first rows of a batch are for the same portion.
func alike(rows []record.Row) int {
	tables, kinds := rows[0].Batch.Column(changes.TableColumn), rows[0].Batch.Column(changes.KindColumn)
	of := func(r record.Row) (table, class string) {
		if class = kinds.StringAt(int(r.At)); class != changes.Begin && class != changes.Copy && class != changes.Whole {
			class = ""
		}
		return tables.StringAt(int(r.At)), class
	}
	table, class := of(rows[0])
	for n, r := range rows {
		if t, c := of(r); t != table || c != class || n > 0 && class == changes.Begin {
			return n
		}
	}
	return len(rows)
}

// take takes rows that are alike.
func (w *mirrorWriter) take(rows []record.Row) {
	b, first := rows[0].Batch, int(rows[0].At)
	table, kind := b.Column(changes.TableColumn).StringAt(first), b.Column(changes.KindColumn).StringAt(first)
	switch kind {
	case changes.Whole:
		w.state.Copying = false
		return
	case changes.Begin:
		w.state.Copying = true
		for _, g := range slices.Clone(w.open) {
			w.stage(g)
		}
		w.made = append(w.made, portion{Table: table, Begin: b.Schema})
		return
	}
	i := slices.IndexFunc(w.open, func(g *gathering) bool { return g.table == table && g.copy == (kind == changes.Copy) })
	if i < 0 {
		i = len(w.open)
		w.open = append(w.open, &gathering{table: table, copy: kind == changes.Copy})
	}
	g := w.open[i]
	g.rows, g.bytes = append(g.rows, rows...), g.bytes+b.Bytes()*int64(len(rows))/int64(b.Len)
}

// stage hands a portion to the outbox.
func (w *mirrorWriter) stage(g *gathering) {
	w.made = append(w.made, portion{Table: g.table, Copy: g.copy, Object: w.Add(len(g.rows), g.bytes, g.encode)})
	w.open = slices.DeleteFunc(w.open, func(o *gathering) bool { return o == g })
}

// Prepare answers when all rows are in the lake.
func (w *mirrorWriter) Prepare(number dataflow.Epoch, _ bool, done func(spi.Prepared, error)) {
	for _, g := range slices.Clone(w.open) {
		w.stage(g)
	}
	w.state.Held = append(w.state.Held, w.made...)
	w.made = nil
	state := w.state
	var give []portion
	if !state.Copying {
		give, state.Held, w.state.Held = state.Held, nil, nil
	}
	state.Held = slices.Clone(state.Held)
	w.Seal(number, func(_ []outbox.Handle, err error) {
		p := spi.Prepared{}
		state.Tables = w.bound.prepare(w.env, number, give)
		if err == nil && len(give) > 0 {
			var text []byte
			text, err = json.Marshal(give)
			p.Handles = [][]byte{text}
		}
		if err == nil {
			p.Writer, err = json.Marshal(state)
		}
		done(p, err)
	})
}

// Finished notes which tables have new versions. The committer has removed the rows.
func (w *mirrorWriter) Finished(epoch dataflow.Epoch) {
	w.bound.finished(epoch)
	w.Stager.Finished(epoch)
}

// NeedsCheckpoint implements spi.Idler. One more checkpoint records the versions that the last commit has made.
func (w *mirrorWriter) NeedsCheckpoint() bool {
	w.bound.mu.Lock()
	defer w.bound.mu.Unlock()
	return len(w.bound.changed) > 0
}

// batchesOf reads the rows of a portion.
func batchesOf(ctx context.Context, store deltalake.Store, p portion, each func(b *column.Batch) error) error {
	text, err := store.Get(ctx, p.Object)
	for err == nil && len(text) > 0 {
		n, k := binary.Uvarint(text)
		size, m := binary.Uvarint(text[max(k, 0):])
		if k <= 0 || m <= 0 || size > uint64(len(text)-k-m) {
			return fmt.Errorf("%s is damaged, restore it from a copy: %w", p.Object, spi.ErrStop)
		}
		text = text[k+m:]
		var rows []record.Row
		if rows, err = record.ReadRows(text[:size], int(n)); err == nil && len(rows) > 0 {
			err = each(rows[0].Batch)
		}
		text = text[size:]
	}
	return err
}

// mirroredAt returns where a table of the database is kept.
func mirroredAt(ctx context.Context, stores objstore.Openers, env spi.Env, table string) (string, error) {
	name := strings.ReplaceAll(env.Connector.Options["path"], "{table}", table)
	return Find(ctx, tablestore.NewOpener(stores), name, env.Settings["lake.root"])
}
