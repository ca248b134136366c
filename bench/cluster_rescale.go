package bench

import (
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/taskmanager/pack"
)

// ClusterPauses are how long rows of one key waited at most while the job ran at half its full
// rate: the worst gap in its output, beyond that of its input.
type ClusterPauses struct {
	Moved      float64 `json:"moved_key_pause_ms"`  // when the parallelism changed, of keys that went to another subtask
	Other      float64 `json:"other_key_pause_ms"`  // of those that stayed
	Checkpoint float64 `json:"checkpoint_pause_ms"` // when nothing happened but checkpoints
	Upgrade    float64 `json:"upgrade_pause_ms"`    // when another version took over
	Rate       float64 `json:"rows_per_second"`
}

const (
	probedKeys   = 64
	probeEvery   = 10 * time.Millisecond // a row of each
	probesAt     = float64(probedKeys) * float64(time.Second/probeEvery)
	fullFor      = 10 * time.Second // how long the full rate is measured
	steadyFor    = 10 * time.Second // a job runs before anything is measured, and is watched after each change
	ordinaryFor  = 9                // times that its ordinary checkpoints are watched; no more of it counts than both rescales take, for the worst of more is worse
	movedPercent = 70               // of the probed keys, at most: half of all have to move from 2 to 4, a third from 4 to 3
	unbounded    = 1e9              // rows a second
	idling       = 1000
	settlesFor   = 60 * time.Second // for each GiB after each start: what the load has left to compact, and a job that still fetches its state, are not measured
)

// A probe is a row of a probed key, when it met its actor.
type probe struct {
	Key   int64
	At    int64 // Unix nanoseconds
	Node  int64 // process id of the task manager
	Nth   int64 // row of the key
	Since int64 // the first one that met its state in this memory
}

// probes adds rows of the probed keys to those of ClusterJob.
func probes(g *stream.Graph, rows stream.Stream[clusterRow], keys int64) stream.Stream[clusterRow] {
	row := func(i int64) clusterRow {
		return clusterRow{Key: i % probedKeys * max(keys/probedKeys, 1), Nth: i/probedKeys + 1}
	}
	return stream.Union(rows, stream.Read(g, "probes", gen.Sequence(gen.Forever, row, gen.Rate(probesAt))))
}

// writeProbes lets their actors' answers appear in a folder, exactly once.
func writeProbes(s stream.Stream[probe], dir string) { stream.Write(s, "seen", files.Sink(dir, "csv")) }

func newProbe(r clusterRow, since int64) probe {
	return probe{r.Key, clock.Wall().Now().UnixNano(), int64(os.Getppid()), r.Nth, since}
}

// handOvers changes the parallelism and the version of the job while it runs.
func (c *clusterRun) handOvers(o ClusterOptions) (r ClusterPauses, err error) {
	dir, newer := filepath.Join(c.dir, "probes"), filepath.Join(c.dir, "newer"+pack.Suffix)
	if err := c.another(newer); err != nil {
		return r, err
	}
	do := func(verb string, args ...string) {
		if err == nil {
			err = c.command(append([]string{verb, clusterJob}, args...)...)
		}
		for range 2 { // the first checkpoint may have begun before
			if err == nil {
				err = c.settle()
			}
		}
	}
	rest := func() {
		if err == nil { // a small job is steady soon
			err = clock.Sleep(c.ctx, clock.Wall(), time.Duration(float64(steadyFor)*min(1, float64(o.State)/(64<<20))))
		}
	}
	run := func(rate float64) {
		if err == nil {
			err = c.command("stop", clusterJob)
		}
		if err == nil {
			err = c.runJob(o, "-p", "2", "--param", "probes="+dir, "--param", fmt.Sprint("rate=", rate))
		}
		do("checkpoint")
		if rest(); err == nil {
			err = clock.Sleep(c.ctx, clock.Wall(), time.Duration(float64(settlesFor)*float64(o.State)/(1<<30)))
		}
	}
	run(idling)
	if run(unbounded); err != nil {
		return r, err
	}
	full, err := c.fullRate()
	if err != nil {
		return r, err
	}
	if full <= 0 {
		return r, fmt.Errorf("bench: the job's source of rows produced nothing in %v, so there is no rate at which to measure pauses", fullFor)
	}
	r.Rate = full / 2
	o.Tell(fmt.Sprintf("the job takes %.0f rows a second; half of that flows from now on", full))
	run(r.Rate)
	began := c.now()
	for range ordinaryFor {
		rest()
	}
	do("checkpoint")
	rescaled := c.now()
	rescales, ends := []string{"4", "3"}, []time.Time{rescaled}
	for _, parallelism := range rescales {
		do("rescale", "-p", parallelism)
		rest()
		ends = append(ends, c.now())
	}
	upgraded := c.now()
	if do("upgrade", newer); err != nil {
		return r, err
	}
	rows, err := readProbes(dir)
	if err == nil {
		err = eachOnce(rows)
	}
	if err != nil {
		return r, err
	}
	began = rescaled.Add(-min(rescaled.Sub(began), upgraded.Sub(rescaled)))
	r.Checkpoint = worstGaps(rows, began, rescaled).worst()
	for i, parallelism := range rescales {
		g := worstGaps(rows, ends[i], ends[i+1])
		if g.moves > probedKeys*movedPercent/100 {
			j, err := c.job()
			return r, errors.Join(fmt.Errorf("bench: %d of %d keys moved for parallelism %s: hardly any stayed with its subtask; the job's handovers: %+v, its failures: %+v, its notes: %q",
				g.moves, probedKeys, parallelism, j.Handovers, j.Failures, j.Notes), err)
		}
		r.Moved, r.Other = max(r.Moved, g.moved), max(r.Other, g.other)
		o.Tell(fmt.Sprintf("for parallelism %s, %d of %d keys moved and waited %.0f ms at most, %.0f ms within a task manager; the others %.0f ms, until %+.1f s from the move",
			parallelism, g.moves, probedKeys, g.moved, g.near, g.other, g.late.Seconds()))
	}
	o.Tell(fmt.Sprintf("ordinary checkpoints were watched for %.0f s, the rescales for %.0f s", rescaled.Sub(began).Seconds(), upgraded.Sub(rescaled).Seconds()))
	r.Upgrade = worstGaps(rows, upgraded, c.now()).worst()
	o.Tell(fmt.Sprintf("rows of a key waited %.0f ms at most for another parallelism, %.0f ms for another version", max(r.Moved, r.Other), r.Upgrade))
	return r, nil
}

// another writes a pack with the same job under another checksum.
func (c *clusterRun) another(newer string) error {
	script, err := os.ReadFile(filepath.Join(c.dir, clusterJob))
	exe := filepath.Join(c.dir, "newer")
	return errors.Join(err, os.WriteFile(exe, append(script, "# the next version\n"...), 0o755), pack.Wrap(newer, clusterJob, exe))
}

// fullRate returns how many rows a second the job takes that waits for none.
func (c *clusterRun) fullRate() (float64, error) {
	out := func() (n int64, err error) {
		j, err := c.job()
		for _, op := range j.Operators {
			if op.Operator == "rows" {
				n += op.Out
			}
		}
		return n, err
	}
	before, err := out()
	since := c.now()
	err = errors.Join(err, clock.Sleep(c.ctx, clock.Wall(), fullFor))
	after, aerr := out()
	return float64(after-before) / c.now().Sub(since).Seconds(), errors.Join(err, aerr)
}

// readProbes returns what has appeared in the folder of a sink.
func readProbes(dir string) (all []probe, err error) {
	err = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || filepath.Ext(path) != ".csv" {
			if err == nil && e.IsDir() && path != dir {
				return fs.SkipDir // what is not committed yet
			}
			return err
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		rows, err := csv.NewReader(f).ReadAll()
		for _, row := range rows {
			var n [5]int64
			for i := range n {
				if n[i], err = strconv.ParseInt(row[i], 10, 64); err != nil {
					return err
				}
			}
			all = append(all, probe{n[0], n[1], n[2], n[3], n[4]})
		}
		return err
	})
	return all, err
}

// eachOnce fails unless the rows of each key are its first ones, each once.
func eachOnce(rows []probe) error {
	slices.SortFunc(rows, func(a, b probe) int { return cmp.Compare(a.Nth, b.Nth) })
	last := map[int64]int64{}
	for _, row := range rows {
		if row.Nth != last[row.Key]+1 {
			return fmt.Errorf("bench: row %d of key %d follows row %d in the output: rows were lost or doubled", row.Nth, row.Key, last[row.Key])
		}
		last[row.Key] = row.Nth
	}
	return nil
}

// gaps are the longest times between two rows of a key, in milliseconds beyond what the input had.
type gaps struct {
	moved float64 // of keys whose state came into another memory
	near  float64 // of those, on the same task manager
	other float64
	moves int           // keys of the first kind
	late  time.Duration // from the first row of such a key in its new memory to the end of the longest gap of the others
}

func (g gaps) worst() float64 { return max(g.moved, g.other) }

// worstGaps returns those that ended between two moments.
func worstGaps(rows []probe, from, to time.Time) (g gaps) {
	type key struct {
		last       probe
		gap        float64
		ended      int64
		moved, far bool
	}
	slices.SortFunc(rows, func(a, b probe) int { return int(a.At - b.At) })
	keys := map[int64]key{}
	var moved, ended int64
	for _, row := range rows {
		k, ok := keys[row.Key]
		if at := time.Unix(0, row.At); ok && !at.Before(from) && !at.After(to) {
			if gap := float64(time.Duration(row.At-k.last.At)-probeEvery) / float64(time.Millisecond); gap > k.gap {
				k.gap, k.ended = gap, row.At
			}
			if row.Since != k.last.Since {
				moved = cmp.Or(moved, row.At)
			}
			k.moved, k.far = k.moved || row.Since != k.last.Since, k.far || row.Node != k.last.Node
		}
		k.last = row
		keys[row.Key] = k
	}
	for _, k := range keys {
		if !k.moved {
			if k.gap > g.other {
				g.other, ended = k.gap, k.ended
			}
		} else if g.moved, g.moves = max(g.moved, k.gap), g.moves+1; !k.far {
			g.near = max(g.near, k.gap)
		}
	}
	if moved != 0 && ended != 0 {
		g.late = time.Duration(ended - moved)
	}
	return g
}
