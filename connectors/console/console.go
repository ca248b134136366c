// Package console declares sinks that print rows as lines of JSON, for looking at them: to the standard
// output of the process that runs the job, weir dev or a task manager. The implementation comes with
// the job.
//
// Concurrency: declarations are values; each sink has one subtask. Durability: none, what was printed
// since the last checkpoint is printed again after a failure. The result of Complete is in checkpoints.
package console

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// Kind is the name of the connector.
const Kind = "console"

// Rows declares a sink that prints each row when it comes.
func Rows() stream.Sink { return sink("rows", stream.TakesRows) }

// Changes declares a sink for a stream of stream.Change that prints each when it comes, behind +I, -U,
// +U or -D: inserted, before and after an update, deleted.
func Changes() stream.Sink { return sink("changes", stream.TakesChanges) }

// Complete declares a sink for a stream of stream.Change that prints the whole result, sorted, at each
// checkpoint before which it has changed. The result must be small: it is kept in memory, and is whole in
// each checkpoint.
func Complete() stream.Sink { return sink("complete", stream.TakesChanges) }

func sink(mode string, takes stream.Takes) stream.Sink {
	return stream.Sink{Kind: Kind, Options: map[string]string{"mode": mode}, Format: "json", Takes: takes, Single: true, Driver: driver{}}
}

// driver is the spi.SinkDriver, and its committer: there is nothing to commit.
type driver struct{}

// Check implements spi.SinkDriver, as do the next two.
func (driver) Check(dataflow.Connector, map[string]string) error { return nil }

func (driver) OpenWriter(_ context.Context, env spi.Env, restored map[int][]byte) (spi.Writer, error) {
	w := &writer{env: env, out: os.Stdout, mode: env.Connector.Options["mode"], result: map[string]int{}}
	if kept := restored[0]; len(kept) > 0 {
		if err := json.Unmarshal(kept, &w.result); err != nil {
			return nil, fmt.Errorf("console: the result in the checkpoint is damaged: %w", err)
		}
	}
	return w, nil
}

func (driver) OpenCommitter(context.Context, spi.Env) (spi.Committer, error) { return idle{}, nil }

type idle struct{}

// Commit implements spi.Committer, as do the others.
func (idle) Commit(context.Context, dataflow.Epoch, []dataflow.CommitHandle) (string, error) {
	return "", nil
}
func (idle) Check(context.Context, dataflow.Epoch) error { return nil }
func (idle) Close() error                                { return nil }

type writer struct {
	env     spi.Env
	out     io.Writer
	mode    string
	result  map[string]int // how often each row is there, in mode complete
	changed bool           // since it was printed
}

var signs = map[stream.ChangeKind]string{stream.Insert: "+I ", stream.UpdateBefore: "-U ", stream.UpdateAfter: "+U ", stream.Delete: "-D "}

// Write prints rows, or adds them to the result.
func (w *writer) Write(b spi.Batch, from int) (int, error) {
	var lines, row []byte
	for i := from; i < b.Len(); i++ {
		var err error
		if row, err = w.env.Value.Append(row[:0], unsafe.Add(b.Base(), uintptr(i)*b.Elem().Size())); err != nil {
			return 0, fmt.Errorf("console: a row cannot be JSON: %w", err)
		}
		kind := b.Head().Change(i)
		switch w.mode {
		case "complete":
			w.count(string(row), int(stream.Change[bool]{Kind: kind}.Sign()))
			continue
		case "changes":
			lines = append(lines, signs[kind]...)
		}
		lines = append(append(lines, row...), '\n')
	}
	_, err := w.out.Write(lines)
	return b.Len() - from, err
}

func (w *writer) count(row string, n int) {
	w.changed = true
	if w.result[row] += n; w.result[row] == 0 {
		delete(w.result, row)
	}
}

// Prepare prints the result if it has changed, and gives it to the checkpoint.
func (w *writer) Prepare(epoch dataflow.Epoch, _ bool, done func(spi.Prepared, error)) {
	var kept spi.Prepared
	var err error
	if len(w.result) > 0 {
		kept.Writer, err = json.Marshal(w.result)
	}
	if err == nil && w.changed {
		text := fmt.Appendf(nil, "-- %s at checkpoint %d\n", w.env.Operator, epoch)
		for _, row := range slices.Sorted(maps.Keys(w.result)) {
			if w.result[row] < 0 {
				text = fmt.Appendf(text, "-- a retraction matches no row: %s\n", row)
			}
			for range w.result[row] {
				text = append(append(text, row...), '\n')
			}
		}
		_, err = w.out.Write(text)
		w.changed = false
	}
	done(kept, err)
}

// NeedsCheckpoint implements spi.Idler.
func (*writer) NeedsCheckpoint() bool { return false }

// Start implements spi.Writer, as do the others.
func (*writer) Start(context.Context) error { return nil }
func (*writer) Finished(dataflow.Epoch)     {}
func (*writer) Close() error                { return nil }
