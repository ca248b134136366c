package driver

import (
	"context"
	"errors"
	"unsafe"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/jobmem"
	"github.com/weirstream/weir/stream/spi"
)

// The size at which a batch of appended rows is written.
const (
	appendRows  = 8192
	appendBytes = 4 << 20
)

// An appendBuffer is the rowBuffer of a view that only appends. Its rows need no ids.
type appendBuffer struct {
	*target
	batch *column.Batch
	free  chan *column.Batch

	files  *deltalake.PartitionWriter // belongs to tasks; nil while no file is open
	memory *jobmem.Reservation        // of files
}

func newAppendBuffer(t *target) *appendBuffer {
	return &appendBuffer{target: t, batch: column.NewBatch(t.Schema), free: make(chan *column.Batch, 2)}
}

func (a *appendBuffer) take(b spi.Batch, from int) (int, task, error) {
	rows := unsafe.Slice((*record.Row)(b.Base()), b.Len())[from:]
	if record.HasChanges(rows) {
		return 0, nil, errors.New("its query was planned to only append, and has changed a row")
	}
	for _, run := range record.Runs(rows) {
		a.batch.Gather(run.Batch, run.At)
	}
	if a.batch.Len < appendRows && a.batch.Bytes() < appendBytes {
		return len(rows), nil, nil
	}
	return len(rows), a.flush(), nil
}

// flush returns the task that writes the batch.
func (a *appendBuffer) flush() task {
	full := a.batch
	select {
	case a.batch = <-a.free:
	default:
		a.batch = column.NewBatch(a.Schema)
	}
	return func(ctx context.Context, to *handle) error {
		if a.files == nil {
			a.memory = jobmem.FromContext(ctx).Spillable()
			a.files = deltalake.NewPartitionWriter(ctx, a.store, a.spec, deltalake.WriteOptions{File: a.fileOptions()})
		}
		err := a.files.Write(full)
		full.Reset()
		select {
		case a.free <- full:
		default:
		}
		if err == nil && a.memory.Report(a.files.Buffered()) {
			return a.closeFiles(to)
		}
		return err
	}
}

func (a *appendBuffer) seal() task {
	write := a.flush()
	return func(ctx context.Context, to *handle) error {
		if err := write(ctx, to); err != nil || a.files == nil {
			return err
		}
		return a.closeFiles(to)
	}
}

func (a *appendBuffer) closeFiles(to *handle) error {
	adds, err := a.files.Close()
	to.Adds, a.files = append(to.Adds, adds...), nil
	a.memory.Release()
	return err
}

// abort drops the files that were not sealed, after the last task.
func (a *appendBuffer) abort() error {
	if a.files == nil {
		return nil
	}
	a.memory.Release()
	return a.files.Abort()
}
