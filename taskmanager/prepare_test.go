package taskmanager

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/stream/spi"
)

// noCode is a Loader of jobs that are never asked anything.
type noCode struct{}

func (noCode) Load(string, map[string]string) (spi.Job, error) { return nil, nil }

// told is a Link that hands on what is said.
type told chan control.Message

func (l told) Send(m control.Message) { l <- m }

// A node that is prepared has the files of the newest checkpoint when the last one is complete:
// it reads only those from the store that are new in that. What it fetched before is gone when
// its stores have it, or when it is told nothing more.
func TestPreparedState(t *testing.T) {
	for _, prepared := range []bool{true, false} {
		objects := &counted{Mem: objstore.NewMem(nil)}
		k := newKeyed(t, objects)
		first := vfs.NewMem()
		old := k.open(k.manager(1, first), 1, 2)
		k.write(first, old, 1)
		m := k.manager(2, vfs.NewMem()) // another node's
		if prepared {
			p := control.Prepare{Deploy: k.deploy(2, 3)}
			for range 2 { // the second time there is nothing to do
				m.Send(p)
				if got := <-k.up; got != (control.Prepared{Ahead: true, Moves: true, To: p.To}) {
					t.Fatalf("got %#v, want Prepared", got)
				}
			}
			if reads := objects.reads.Load(); reads != 2 {
				t.Errorf("preparing read %d times from the store, want once for each file", reads)
			}
		}
		k.write(first, old, 2)
		objects.reads.Store(0)
		rows := 0
		for _, s := range k.open(m, 2, 3) {
			<-s.Local()
			for range s.Scan(nil, nil) {
				rows++
			}
		}
		want := int64(4)
		if prepared {
			want = 2
		}
		if reads := objects.reads.Load(); rows != 4 || reads != want {
			t.Errorf("prepared %v: after the last checkpoint it read %d times from the store and has %d rows, want %d and 4", prepared, reads, rows, want)
		}
	}
}

// A preparation that is given up leaves nothing.
func TestUnusedPrefetchIsRemoved(t *testing.T) {
	k := newKeyed(t, &counted{Mem: objstore.NewMem(nil)})
	disk := vfs.NewMem()
	k.write(disk, k.open(k.manager(1, disk), 1, 2), 1)
	disk = vfs.NewMem()
	m := k.manager(2, disk)
	m.Send(control.Prepare{Deploy: k.deploy(2, 1)})
	<-k.up
	there := func() string {
		names, _ := disk.List("/2/j") // it may be gone
		return fmt.Sprint(names)
	}
	if got := there(); got != "[ahead.1]" {
		t.Errorf("when it is prepared it has %s", got)
	}
	m.mu.Lock()
	a := m.takePrefetch(dataflow.JobID("j"))
	m.mu.Unlock()
	a.drop()
	if got := there(); got != "[]" {
		t.Errorf("%s stays", got)
	}
}
