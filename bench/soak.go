package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/stream"
)

// SoakOptions configures Soak. All fields are required but Log.
type SoakOptions struct {
	For    time.Duration
	Every  time.Duration // between two samples
	Epochs time.Duration // between two checkpoints, and commits; a second
	Rate   float64       // rows a second, of the three jobs together
	Budget int64         // bytes for state
	Log    *slog.Logger
}

// A SoakSample is what there is at one time.
type SoakSample struct {
	Seconds         float64 `json:"seconds"`
	Rows            int64   `json:"rows"` // read since the start
	RSSBytes        int64   `json:"rss_bytes"`
	HeapBytes       int64   `json:"live_heap_bytes"` // of Go, after a collection
	LakeFiles       int     `json:"lake_files"`
	LakeBytes       int64   `json:"lake_bytes"`
	LogFiles        int     `json:"delta_log_files"`
	LogBytes        int64   `json:"delta_log_bytes"`
	CheckpointBytes int64   `json:"newest_delta_checkpoint_bytes"` // of the largest table
	StateBytes      int64   `json:"checkpoint_store_bytes"`
}

// A sale is a row of the soak: shops sell to visitors who come, buy and are gone.
type sale struct {
	Shop    int64
	Visitor int64
	Cents   int64
	At      time.Time
}

// A takings row is what a shop took in a minute.
type takings struct {
	Shop, Cents int64
	Minute      time.Time
}

// A visit is what a visitor bought until nothing more came for a minute.
type visit struct{ Visitor, Sales, Cents int64 }

// visitor is the state of one visitor.
type visitor struct{ Visitor, Sales, Cents int64 }

// Receive counts a sale and waits for the next.
func (v *visitor) Receive(ctx stream.Context[visit], s sale) {
	v.Visitor, v.Sales, v.Cents = s.Visitor, v.Sales+1, v.Cents+s.Cents
	ctx.SetTimer("gone", s.At.Add(time.Minute))
}

// OnTimer ends the visit.
func (v *visitor) OnTimer(ctx stream.Context[visit], _ string, _ time.Time) {
	ctx.Emit(visit(*v))
	ctx.Clear()
}

// soakJobs are a copy of the rows, sums by the minute, and visits: state that comes and
// goes, and tables that only grow.
func soakJobs(rate float64, from time.Time) map[string]node.Build {
	sales := func(g *stream.Graph) stream.Stream[sale] {
		make := func(i int64) sale {
			at := from.Add(time.Duration(float64(i) / rate * float64(time.Second))).Truncate(time.Microsecond) // as a table holds it
			return sale{Shop: i % 50, Visitor: i / 20, Cents: 100 + i%977, At: at}
		}
		return stream.Read(g, "sales", gen.Sequence(gen.Forever, make, gen.Rate(rate)),
			stream.EventTime(func(s sale) time.Time { return s.At }, time.Second))
	}
	return map[string]node.Build{
		"copy": func(g *stream.Graph) error {
			stream.Write(sales(g), "table", delta.Table("soak/sales"))
			return nil
		},
		"minutes": func(g *stream.Graph) error {
			byShop := stream.KeyBy(sales(g), func(s sale) int64 { return s.Shop })
			sums := stream.Windowed(byShop, "sums", stream.Tumbling(time.Minute),
				func(cents *int64, s sale) { *cents += s.Cents }, func(a *int64, b int64) { *a += b },
				func(p stream.Pane[int64], cents int64) takings { return takings{p.Key, cents, p.Start} })
			stream.Write(sums, "table", delta.Table("soak/minutes"))
			return nil
		},
		"visits": func(g *stream.Graph) error {
			byVisitor := stream.KeyBy(sales(g), func(s sale) int64 { return s.Visitor })
			stream.Write(stream.Actors(byVisitor, "visitors", func() *visitor { return new(visitor) }), "table", delta.Table("soak/visits"))
			return nil
		},
	}
}

// Soak runs a steady stream and tells each sample: whatever grows for ever shows.
func Soak(ctx context.Context, o SoakOptions, tell func(SoakSample)) (err error) {
	dir, err := os.MkdirTemp("", "weir-soak-*")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	wall := clock.Wall()
	jobs := soakJobs(o.Rate/3, wall.Now())
	c, err := node.Start(ctx, node.Options{Dir: dir, StateBudget: o.Budget, Log: o.Log, Jobs: jobs})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	for name := range jobs {
		if _, err := c.Run(ctx, node.RunRequest{Pack: name, Name: name, Parallelism: 1, Options: fsm.Options{Checkpoint: checkpoint.Options{Interval: cmp.Or(o.Epochs, time.Second)}}}); err != nil {
			return err
		}
	}
	began, next := wall.Monotonic(), o.Every
	over, stop := context.WithTimeout(ctx, o.For)
	defer stop()
	var restarted error
	err = c.Wait(over, 100*time.Millisecond, func(infos []jobmanager.Info) {
		for _, i := range infos {
			if i.Restarts > 0 {
				restarted = fmt.Errorf("bench: job %s of the soak restarted: %s", i.Pipeline, i.Reason)
				stop()
				return
			}
		}
		at := wall.Monotonic() - began
		if at < next {
			return
		}
		next += o.Every
		s := SoakSample{Seconds: at.Seconds(), RSSBytes: statusBytes("VmRSS:")}
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		s.HeapBytes = int64(m.HeapAlloc)
		for _, i := range infos {
			for _, op := range i.Operators {
				if op.Operator == "sales" {
					s.Rows += op.Out
				}
			}
		}
		s.measure(dir)
		tell(s)
	})
	if restarted != nil {
		return restarted
	}
	if over.Err() != nil && ctx.Err() == nil {
		return nil
	}
	return errors.Join(err, errors.New("bench: a job of the soak ended by itself"))
}

// measure adds what lies on disk. Files may go while it looks.
func (s *SoakSample) measure(dir string) {
	newest := map[string]string{} // Delta checkpoint by folder
	for _, part := range []string{"lake", "checkpoints"} {
		filepath.WalkDir(filepath.Join(dir, part), func(path string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() {
				return nil
			}
			info, err := d.Info()
			if err != nil {
				return nil
			}
			switch {
			case part == "checkpoints":
				s.StateBytes += info.Size()
			case filepath.Base(filepath.Dir(path)) == "_delta_log":
				s.LogFiles++
				s.LogBytes += info.Size()
				if strings.Contains(d.Name(), ".checkpoint") {
					newest[filepath.Dir(path)] = path
				}
			default:
				s.LakeFiles++
				s.LakeBytes += info.Size()
			}
			return nil
		})
	}
	for _, path := range newest {
		if info, err := os.Stat(path); err == nil {
			s.CheckpointBytes = max(s.CheckpointBytes, info.Size())
		}
	}
}
