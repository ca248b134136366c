package bench

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/weirstream/weir/bench/nexmark"
	"github.com/weirstream/weir/internal/flink"
)

// warmEvents is the size of the run that precedes each measurement of Flink, so that its JVM has compiled the code
// that queries share.
const warmEvents = 100_000

// Flink runs Nexmark queries on Apache Flink, over events in JSON.
type Flink struct {
	*flink.Process
	options      NexmarkOptions
	events, warm nexmark.Input
}

// A FlinkResult is one query's run on Flink.
type FlinkResult struct {
	Seconds    float64 `json:"seconds"`
	CPUSeconds float64 `json:"cpu_seconds"`     // of the whole JVM, without planning
	Error      string  `json:"error,omitempty"` // why Flink refused the query, or failed
}

// StartFlink writes the events into the folder o.JSON, and to o.Brokers if there are any. It starts Flink with
// deploy/real/flink.sh at the given path.
func StartFlink(ctx context.Context, script string, o NexmarkOptions) (_ *Flink, err error) {
	if _, err := os.Stat(script); err != nil {
		return nil, fmt.Errorf("bench: Flink is started by deploy/real/flink.sh of Weir's sources: run this there, or name the script with --flink: %w", err)
	}
	o = o.withDefaults()
	f := &Flink{options: o, events: o.input(), warm: o.input()}
	f.warm.Folder = filepath.Join(o.JSON, filepath.Base(o.JSON)+"-warm")
	generator := nexmark.NewGenerator(nexmark.Config{Density: o.Density, Start: o.Start})
	for in, n := range map[nexmark.Input]int64{f.events: o.Events, f.warm: min(warmEvents, o.Events)} {
		err := nexmark.WriteJSON(generator, n, in.Folder)
		if err == nil && in.Brokers != "" {
			err = in.Load(ctx)
		}
		if err != nil {
			return nil, err
		}
	}
	options := flink.Options{Benchmark: true, Slots: o.Parallelism, ManagedMiB: int(o.StateBudget >> 20)}
	f.Process, err = flink.Start(ctx, script, options)
	return f, err
}

// Run measures a query.
func (f *Flink) Run(q nexmark.Query, backend flink.Backend) (FlinkResult, error) {
	var r flink.Result
	for _, in := range []nexmark.Input{f.warm, f.events} {
		statements, err := q.Statements(in)
		if err != nil {
			return FlinkResult{}, err
		}
		r, err = f.Process.Run(f.script(statements, backend))
		if err != nil || r.Error != "" {
			return FlinkResult{Error: r.Error}, err
		}
	}
	return FlinkResult{Seconds: r.Wall.Seconds(), CPUSeconds: r.CPU.Seconds()}, nil
}

func (f *Flink) script(statements []string, backend flink.Backend) flink.Script {
	// Flink's Nexmark suite has the same settings, which let it combine rows before it touches state.
	tuned := []string{
		"SET 'table.exec.mini-batch.enabled' = 'true'", "SET 'table.exec.mini-batch.allow-latency' = '2s'",
		"SET 'table.exec.mini-batch.size' = '50000'", "SET 'table.optimizer.distinct-agg.split.enabled' = 'true'",
	}
	return flink.Script{
		Statements: append(tuned, statements...), Parallelism: f.options.Parallelism,
		Checkpoints: f.options.Interval, Backend: backend, Timeout: time.Hour,
	}
}
