package bench

import (
	"context"
	"errors"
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

// Flink runs Nexmark queries on Apache Flink with RocksDB, over events in JSON files.
type Flink struct {
	*flink.Process
	options NexmarkOptions
}

// A FlinkResult is one query's run on Flink.
type FlinkResult struct {
	Seconds    float64 `json:"seconds"`
	CPUSeconds float64 `json:"cpu_seconds"`     // of the whole JVM, without planning
	Error      string  `json:"error,omitempty"` // why Flink refused the query, or failed
}

// StartFlink writes the events into the folder o.JSON, and starts Flink with deploy/real/flink.sh at the given path.
func StartFlink(ctx context.Context, script string, o NexmarkOptions) (*Flink, error) {
	if _, err := os.Stat(script); err != nil {
		return nil, fmt.Errorf("bench: Flink is started by deploy/real/flink.sh of Weir's sources: run this there, or name the script with --flink: %w", err)
	}
	o = o.withDefaults()
	generator := nexmark.NewGenerator(nexmark.Config{Density: o.Density, Start: o.Start})
	if err := errors.Join(nexmark.WriteJSON(generator, o.Events, o.JSON), nexmark.WriteJSON(generator, warmEvents, filepath.Join(o.JSON, "warm"))); err != nil {
		return nil, err
	}
	p, err := flink.Start(ctx, script, flink.Options{Benchmark: true, Slots: o.Parallelism, ManagedMiB: int(o.StateBudget >> 20)})
	return &Flink{p, o}, err
}

// Run measures a query.
func (f *Flink) Run(q nexmark.Query) (FlinkResult, error) {
	var r flink.Result
	for _, folder := range []string{filepath.Join(f.options.JSON, "warm"), f.options.JSON} {
		statements, err := q.Statements(folder)
		if err != nil {
			return FlinkResult{}, err
		}
		// Flink's Nexmark suite has the same settings, which let it combine rows before it touches state.
		tuned := []string{
			"SET 'table.exec.mini-batch.enabled' = 'true'", "SET 'table.exec.mini-batch.allow-latency' = '2s'", "SET 'table.exec.mini-batch.size' = '50000'",
			"SET 'table.optimizer.distinct-agg.split.enabled' = 'true'",
		}
		r, err = f.Process.Run(flink.Script{Statements: append(tuned, statements...), Parallelism: f.options.Parallelism, Checkpoints: f.options.Interval, Timeout: time.Hour})
		if err != nil || r.Error != "" {
			return FlinkResult{Error: r.Error}, err
		}
	}
	return FlinkResult{Seconds: r.Wall.Seconds(), CPUSeconds: r.CPU.Seconds()}, nil
}
