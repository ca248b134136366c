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
	// Timeout ends each of Flink's jobs. It is five minutes by default.
	Timeout time.Duration

	start        func() (*flink.Process, error)
	process      *flink.Process // nil after it has crashed
	options      NexmarkOptions
	events, warm nexmark.Input
}

// A FlinkResult is one query's run on Flink.
type FlinkResult struct {
	Seconds    float64 `json:"seconds"`
	CPUSeconds float64 `json:"cpu_seconds"`         // of the whole JVM, without planning
	Error      string  `json:"error,omitempty"`     // why Flink refused the query, or failed
	TimedOut   bool    `json:"timed_out,omitempty"` // the job was cancelled, so its times are lower bounds
}

// Finished reports whether the job has read all events.
func (r FlinkResult) Finished() bool { return r.Error == "" && !r.TimedOut }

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
	f.start = func() (*flink.Process, error) { return flink.Start(ctx, script, options) }
	_, err = f.run(flink.Script{Statements: []string{"SELECT 1"}}) // a failed installation is reported only once
	return f, err
}

// run runs a script, in a new JVM if the last one has crashed.
func (f *Flink) run(s flink.Script) (r flink.Result, err error) {
	if f.process == nil {
		f.process, err = f.start()
	}
	if err == nil {
		r, err = f.process.Run(s)
	}
	if err != nil {
		f.process = nil
	}
	return r, err
}

// Close ends Flink.
func (f *Flink) Close() error {
	if f.process == nil {
		return nil
	}
	return f.process.Close()
}

// Run measures a query. An error, such as a crash of the JVM, is also in the result.
func (f *Flink) Run(q nexmark.Query, backend flink.Backend) (FlinkResult, error) {
	var r flink.Result
	for _, in := range []nexmark.Input{f.warm, f.events} {
		statements, err := q.Statements(in)
		if err == nil {
			r, err = f.run(f.script(statements, backend))
		}
		if err != nil {
			return FlinkResult{Error: err.Error()}, err
		}
		if r.Error != "" && !r.TimedOut {
			return FlinkResult{Error: r.Error}, nil
		}
	}
	return FlinkResult{Seconds: r.Wall.Seconds(), CPUSeconds: r.CPU.Seconds(), TimedOut: r.TimedOut}, nil
}

func (f *Flink) script(statements []string, backend flink.Backend) flink.Script {
	// Flink's Nexmark suite has the same settings, which let it combine rows before it touches state.
	tuned := []string{
		"SET 'table.exec.mini-batch.enabled' = 'true'", "SET 'table.exec.mini-batch.allow-latency' = '2s'",
		"SET 'table.exec.mini-batch.size' = '50000'", "SET 'table.optimizer.distinct-agg.split.enabled' = 'true'",
	}
	return flink.Script{
		Statements: append(tuned, statements...), Parallelism: f.options.Parallelism,
		Checkpoints: f.options.Interval, Backend: backend, Timeout: f.Timeout,
	}
}
