package bench

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream"
)

const (
	clusterRate     = 10_000 // rows a second once the state is loaded
	clusterKeyBytes = 72     // what a key takes in a checkpoint, at least
)

type clusterRow struct {
	Key int64
	Nth int64 // of a probed key, from 1: it is answered
}

// clusterKey is the state of one key.
type clusterKey struct {
	V     [12]int64
	first func() `state:"-"`
	since int64  `state:"-"` // the first probe since it came into this memory
}

// Receive changes all of it.
func (k *clusterKey) Receive(ctx stream.Context[probe], r clusterRow) {
	k.first()
	if r.Nth > 0 {
		k.since = cmp.Or(k.since, r.Nth)
		ctx.Emit(newProbe(r, k.since))
	}
	for i := range k.V {
		k.V[i] = uniform(r.Key+k.V[0]+int64(i), 1<<32)
	}
}

// ClusterJob is what Cluster runs, first with load=true: that makes an entry for each of keys,
// as fast as it can. Then it changes one after the other at a steady rate. Each process
// notes its first row in the folder seen. With probes, a folder, it is told how long rows wait.
func ClusterJob(g *stream.Graph) error {
	keys, seen := stream.Param(g, "keys", int64(1)), stream.Param(g, "seen", "")
	name, row, options := "rows", func(i int64) clusterRow { return clusterRow{Key: uniform(i, keys)} }, []gen.Option{gen.Rate(stream.Param(g, "rate", float64(clusterRate)))}
	if stream.Param(g, "load", false) {
		name, row, options = "load", func(i int64) clusterRow { return clusterRow{Key: min(i, keys-1)} }, nil
	}
	rows := stream.Read(g, name, gen.Sequence(gen.Forever, row, options...))
	first := sync.OnceFunc(func() {
		note := firstRow{at: clock.Wall().Now().UnixNano(), worker: os.Getpid(), node: os.Getppid()}
		if err := os.WriteFile(filepath.Join(seen, note.String()), nil, 0o644); err != nil {
			panic(err) // the bench would wait for it in vain
		}
	})
	dir := stream.Param(g, "probes", "")
	if dir != "" {
		rows = probes(g, rows, keys)
	}
	byKey := stream.KeyBy(rows, func(r clusterRow) int64 { return r.Key })
	answers := stream.Actors(byKey, "entries", func() *clusterKey { return &clusterKey{first: first} })
	if dir != "" {
		writeProbes(answers, dir)
	} else {
		stream.Discard(answers, "nothing")
	}
	return nil
}

// A firstRow is the name of a note.
type firstRow struct {
	at           int64 // Unix nanoseconds
	worker, node int   // process ids
}

// String is read by firstRows.
func (f firstRow) String() string { return fmt.Sprintf("%d-%d-%d", f.at, f.worker, f.node) }

// firstRows returns the notes in a folder, the oldest first.
func firstRows(dir string) (all []firstRow, err error) {
	files, err := os.ReadDir(dir) // by name, and so by time
	for _, f := range files {
		var n [3]int
		for i, part := range strings.SplitN(f.Name(), "-", 3) {
			if n[i], err = strconv.Atoi(part); err != nil {
				return nil, err
			}
		}
		all = append(all, firstRow{int64(n[0]), n[1], n[2]})
	}
	return all, err
}
