package external

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/formats/textfile"
)

// One goroutine splits a file into chunks of records, and several parse those.

const (
	chunkRecords = 4096
	chunkBytes   = 1 << 20
	chunksAtOnce = 6 // It is the same on all machines, because inference starts a chunk from the finished ones.
)

// A chunkTask is the work on some consecutive records.
type chunkTask struct {
	visit  func(record string) error // runs beside the other tasks
	finish func() (more bool)        // runs after that in the caller's goroutine, in the order of the records
	done   chan error
}

// A chunkQueue is the tasks that have started, oldest first.
type chunkQueue []chunkTask

// start runs a task on records, of which the first has a number.
func (q *chunkQueue) start(task chunkTask, records []string, number int) {
	task.done = make(chan error, 1)
	*q = append(*q, task)
	go func() {
		defer close(task.done)
		for i, record := range records {
			if err := task.visit(record); err != nil {
				task.done <- fmt.Errorf("record %d is malformed: %w", number+i, err)
				return
			}
		}
	}()
}

// shrink finishes tasks until at most n are left. It returns textfile.ErrStop if one wants no more.
func (q *chunkQueue) shrink(n int) error {
	for ; len(*q) > n; *q = (*q)[1:] {
		if err := <-(*q)[0].done; err != nil {
			return err
		}
		if !(*q)[0].finish() {
			return textfile.ErrStop
		}
	}
	return nil
}

// each gives the records to new tasks, except for the header and skipped lines. Before that, begin gets the first
// record or the header, and may return textfile.ErrStop.
func (t *SparkText) each(
	ctx context.Context, texts Texts, begin func(first string) error, newTask func() chunkTask,
) (err error) {
	var running chunkQueue
	defer func() {
		for _, task := range running {
			<-task.done
		}
		if errors.Is(err, textfile.ErrStop) {
			err = nil
		}
	}()
	var chunk []string
	count, size := 0, 0
	for record, err := range texts {
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		if t.skips(record) {
			continue
		}
		count++
		if count == 1 {
			if err := begin(record); err != nil {
				return err
			}
			if t.options.has("header") {
				continue
			}
		}
		chunk, size = append(chunk, record), size+len(record)
		if len(chunk) == chunkRecords || size >= chunkBytes {
			running.start(newTask(), chunk, count-len(chunk)+1)
			chunk, size = make([]string, 0, len(chunk)), 0
			if err := running.shrink(chunksAtOnce - 1); err != nil {
				return err
			}
		}
	}
	running.start(newTask(), chunk, count-len(chunk)+1)
	return running.shrink(0)
}
