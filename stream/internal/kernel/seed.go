package kernel

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A Seed is an output port of a keyed operator that begins with rows made of the restored state.
//
// The operator visits its stored keys right after Open, as a spi.Releaser. It takes no row and passes no barrier until
// it is done, so the store has all keys, and a checkpoint has either all of a seed's rows or none. Extra names the
// seeds that a checkpoint has.
type Seed struct {
	ID   string
	Port int
	Part string // if it is empty, the port then gets the rows of the main output too
}

// seedBytes of visited state may stay in the cache.
const seedBytes = 4 << 20

// seeding is the host of an operator with seeds. It directs the main output to their ports.
type seeding struct {
	spi.Host
	all, pending []Seed
	scan         keyScan // of the first pending seed
}

// AddSeed gives a seed to a runner of NewActors or NewBlocks that is not open yet.
func AddSeed(r spi.Runner, s Seed) error {
	if x, ok := r.(interface{ addSeed(Seed) bool }); !ok || !x.addSeed(s) {
		return fmt.Errorf("it cannot emit its state for the seed %q: its actor or processor needs the method Seed", s.ID)
	}
	return nil
}

func (x *actors) addSeed(s Seed) bool {
	if x.seeds == nil {
		x.seeds = new(seeding)
	}
	x.seeds.all = append(x.seeds.all, s)
	return x.visit != nil
}

func (s *seeding) open(h spi.Host, extra []byte) error {
	var done []string
	if len(extra) > 0 {
		if err := json.Unmarshal(extra, &done); err != nil {
			return fmt.Errorf("stream: the list of finished seeds is damaged: %w", err)
		}
	}
	s.Host = h
	s.pending = slices.DeleteFunc(slices.Clone(s.all), func(seed Seed) bool { return slices.Contains(done, seed.ID) })
	return nil
}

// extra returns the ids of all seeds. Subtask 0 speaks for all, so that they are restored at any parallelism.
func (s *seeding) extra() []byte {
	if index, _ := s.Subtask(); index != 0 {
		return nil
	}
	var ids []string
	for _, seed := range s.all {
		ids = append(ids, seed.ID)
	}
	text, _ := json.Marshal(ids) // strings cannot fail
	return text
}

// Room implements spi.Host.
func (s *seeding) Room(port int) int {
	room := s.Host.Room(port)
	for _, seed := range s.all {
		room = min(room, s.Host.Room(seed.Port))
	}
	return room
}

// Send implements spi.Host.
func (s *seeding) Send(port int, b spi.Batch) spi.Batch {
	if port == 0 && len(s.pending) > 0 {
		return s.Host.Send(s.pending[0].Port, b)
	}
	for _, seed := range s.all {
		if port == 0 && seed.Part == "" {
			copied := b.New(b.Len())
			copied.Append(b, 0, b.Len())
			s.Host.Send(seed.Port, copied)
		}
	}
	return s.Host.Send(port, b)
}

// Reserve implements spi.Reserver.
func (s *seeding) Reserve(bytes int64) bool {
	r, limited := s.Host.(spi.Reserver)
	return !limited || r.Reserve(bytes)
}

// Holding implements spi.Releaser.
func (x *actors) Holding() bool { return x.seeds != nil && len(x.seeds.pending) > 0 }

// Release implements spi.Releaser. It visits the next keys for a seed.
func (x *actors) Release() (done bool, err error) {
	if !x.resume() || x.err != nil {
		return false, x.err
	}
	x.flush()
	x.settle(0)
	if total, _ := x.Memory(); total > seedBytes { // the host cannot evict while a call waits for room
		x.Evict(math.MaxInt32)
	}
	s := x.seeds
	if err := x.loadNext(&s.scan); err != nil {
		return false, err
	}
	if len(x.ids) == 0 {
		s.pending = s.pending[1:]
		return len(s.pending) == 0, nil
	}
	x.Now = dataflow.MinTime
	x.InPortions(func() {
		if err := x.visit(s.pending[0].Part); err != nil {
			x.fail(err)
		}
	})
	x.goOn()
	return false, x.err
}

// A SeedCall emits rows made of the state of an actor, which it must not change.
type SeedCall func(actor unsafe.Pointer, r *Run, part string)

func (x *actors) visitActors(part string) error {
	for _, id := range x.ids {
		x.id, x.entry = id, x.table.at(id)
		x.spec.Seed(x.table.stateOf(x.entry), &x.Run, part)
	}
	return nil
}
