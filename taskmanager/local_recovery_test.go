package taskmanager

import (
	"context"
	"fmt"
	"io"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream/spi"
)

// A counted store counts what is read from it.
type counted struct {
	*objstore.Mem
	reads atomic.Int64
}

func (c *counted) GetRange(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	c.reads.Add(1)
	return c.Mem.GetRange(ctx, key, offset, length)
}

// oneRow is a Frozen of one row.
type oneRow []byte

func (r oneRow) Drops() []spi.Span { return nil }
func (r oneRow) Done(error)        {}
func (r oneRow) Rows(yield func(key, value []byte) bool) error {
	yield(r, []byte("x"))
	return nil
}

// A keyed job has a keyed operator whose stores are opened without its attempts.
type keyed struct {
	t       *testing.T
	objects *counted
	up      told // of all managers
	parts   []dataflow.Part
}

func newKeyed(t *testing.T, objects *counted) *keyed {
	return &keyed{t: t, objects: objects, up: make(told, 9)}
}

// manager returns that of a process whose folder is /n on disk.
func (k *keyed) manager(n int, disk state.FS, former ...string) *Manager {
	opts := testOptions(k.up)
	opts.FS, opts.Store, opts.Dir, opts.Former, opts.Loader = disk, k.objects, fmt.Sprint("/", n), former, noCode{}
	m, err := New(opts)
	if err != nil {
		k.t.Fatal(err)
	}
	k.t.Cleanup(func() {
		if err := m.Close(); err != nil {
			k.t.Error(err)
		}
	})
	return m
}

// deploy returns what an attempt is told that begins with the newest parts.
func (k *keyed) deploy(n dataflow.Attempt, parallelism int) control.Deploy {
	graph := dataflow.Graph{Operators: []dataflow.Operator{{Name: "in", Kind: dataflow.KindSource}, {Name: "count", Kind: dataflow.KindOp, Keyed: true}},
		Edges: []dataflow.Edge{{From: "in", To: "count", Exchange: dataflow.Hash}}}
	d := deployOf(n)
	var err error
	if d.Plan, err = dataflow.MakePlan(graph, parallelism, 16); err != nil {
		k.t.Fatal(err)
	}
	d.Parts, d.Subtasks = k.parts, d.Plan.Subtasks()
	return d
}

// open opens the stores of an attempt.
func (k *keyed) open(m *Manager, n dataflow.Attempt, parallelism int) (all []*state.Store) {
	a := newAttempt(m, k.deploy(n, parallelism))
	m.mu.Lock()
	a.prefetch = m.takePrefetch(a.deploy.Job)
	m.mu.Unlock()
	a.states = &stateTable{stores: map[string]*state.Store{}}
	for i := range parallelism {
		s, err := a.openStore(k.t.Context(), dataflow.SubtaskID{Chain: "count", Index: i}, a.deploy.Parts)
		if err != nil {
			k.t.Fatal(err)
		}
		k.t.Cleanup(func() {
			if err := s.Close(); err != nil {
				k.t.Error(err)
			}
		})
		all = append(all, s.(store).Store)
	}
	a.dropPrefetch()
	return all
}

// write takes a checkpoint in which each store has one more row.
func (k *keyed) write(disk state.FS, stores []*state.Store, epoch dataflow.Epoch) {
	k.parts = nil
	for i, s := range stores {
		_, err := s.WriteEpoch(k.t.Context(), epoch, []spi.Frozen{oneRow(dataflow.AppendRowKey(nil, s.Groups().From, 1, uint32(epoch), []byte("key")))})
		if err != nil {
			k.t.Fatal(err)
		}
		files := s.Files()
		for j := range files {
			file := &files[j]
			if file.Object == "" {
				f, err := disk.Open(file.Local)
				if err != nil {
					k.t.Fatal(err)
				}
				file.Object = fmt.Sprintf("object-%d-%d", epoch, i)
				if err := k.objects.Put(k.t.Context(), file.Object, f, file.Length); err != nil {
					k.t.Fatal(err)
				}
				s.Uploaded(file.Local, file.Object, 0)
			}
			file.Local = ""
		}
		k.parts = append(k.parts, dataflow.Part{Subtask: dataflow.SubtaskID{Chain: "count", Index: i}, Groups: s.Groups(), Operators: map[dataflow.OperatorID]dataflow.OpState{"count": {}}, Files: files})
	}
}

// A process that takes the place of one that was killed reads nothing from the checkpoint
// store that lies on its node, whichever subtask wrote it.
func TestFormerProcess(t *testing.T) {
	disk, k := vfs.NewMem(), newKeyed(t, &counted{Mem: objstore.NewMem(nil)})
	k.write(disk, k.open(k.manager(1, disk), 1, 2), 1)
	for _, former := range [][]string{{"/gone", "/1"}, nil} {
		n := 2 + len(former)
		s := k.open(k.manager(n, disk, former...), dataflow.Attempt(n), 1)[0]
		<-s.Local()
		rows := 0
		for range s.Scan(nil, nil) {
			rows++
		}
		if reads := k.objects.reads.Swap(0); rows != 2 || (reads == 0) != (former != nil) {
			t.Errorf("with the files of %q it has %d rows, want 2, and read %d times from the store", former, rows, reads)
		}
	}
}

// Finding the folders that a store may link files from costs the same, however many other chains the job has.
func TestFoldersOfOneChain(t *testing.T) {
	allocations := func(chains int) float64 {
		m, d := newKeyed(t, &counted{Mem: objstore.NewMem(nil)}).manager(1, vfs.NewMem()), deployOf(1)
		d.Plan.KeyGroups = 8
		for i := range chains {
			id := dataflow.OperatorID(fmt.Sprint("view ", i))
			d.Plan.Chains = append(d.Plan.Chains, dataflow.Chain{ID: id, Parallelism: 2, Keyed: true})
		}
		d.Subtasks = d.Plan.Subtasks()
		m.mu.formerDirs[d.Job] = newAttempt(m, d).reusableDirs()
		d.Attempt++
		a := newAttempt(m, d)
		return testing.AllocsPerRun(20, func() {
			if dirs := a.linkableDirs("view 0"); len(dirs) != 2 {
				t.Errorf("got %q, want the two stores of the attempt before", dirs)
			}
		})
	}
	if few, many := allocations(2), allocations(200); many > 3*few {
		t.Errorf("%v allocations with 2 chains, and %v with 200", few, many)
	}
}
