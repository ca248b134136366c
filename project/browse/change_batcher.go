package browse

import (
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/clock"
)

const (
	batchChanges  = 1000    // of an event
	batchBytes    = 1 << 20 // after which an event takes no further change
	batchInterval = 100 * time.Millisecond
)

// A ChangeBatcher holds the changes of the next event of a streaming query. Any goroutine may use it.
type ChangeBatcher struct {
	full chan struct{}

	mu      sync.Mutex
	changes []api.RowChange
	bytes   int
	wake    func() // lets the sink go on, if it waits
}

// NewChangeBatcher returns an empty ChangeBatcher.
func NewChangeBatcher() *ChangeBatcher { return &ChangeBatcher{full: make(chan struct{}, 1)} }

// Drain sends the changes until the job has ended and none is left.
func (b *ChangeBatcher) Drain(ended <-chan struct{}, send func(api.QueryEvent) error) error {
	wall := clock.Wall()
	timer := wall.NewTimer(batchInterval)
	defer timer.Stop()
	for sent, last := wall.Monotonic(), false; !last; timer.Reset(batchInterval) {
		select {
		case <-b.full:
		case <-timer.C():
		case <-ended:
			last = true
		}
		changes := b.take()
		if changes == nil && wall.Monotonic()-sent < api.HeartbeatInterval {
			continue
		}
		if err := send(api.QueryEvent{Changes: changes}); err != nil {
			return err
		}
		sent = wall.Monotonic()
	}
	return nil
}

func (b *ChangeBatcher) take() []api.RowChange {
	b.mu.Lock()
	changes, wake := b.changes, b.wake
	b.changes, b.bytes, b.wake = nil, 0, nil
	b.mu.Unlock()
	if wake != nil {
		wake()
	}
	return changes
}

// Add takes as many rows as there is room for. wake is called when there is room for the others.
func (b *ChangeBatcher) Add(rows []record.Row, wake func()) (taken int, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i, r := range rows {
		if len(b.changes) >= batchChanges || b.bytes >= batchBytes {
			b.wake = wake
			select {
			case b.full <- struct{}{}:
			default:
			}
			return i, nil
		}
		change, size := api.RowChange{Retract: r.Gone(), Row: make([]json.RawMessage, len(r.Batch.Columns))}, 0
		for c, v := range r.Batch.Columns {
			if change.Row[c], err = json.Marshal(JSONValue(v.Value(int(r.At)))); err != nil {
				return i, fmt.Errorf("column %s: %w", r.Batch.Schema.Fields[c].Name, err)
			}
			size += len(change.Row[c])
		}
		if size > MaxPageBytes {
			return i, fmt.Errorf("one row is larger than the limit of %d MiB: select fewer columns or shorter values", MaxPageBytes>>20)
		}
		b.changes, b.bytes = append(b.changes, change), b.bytes+size
	}
	return len(rows), nil
}
