package bench

import (
	"context"
	"fmt"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/bench/nexmark"
	"github.com/weirstream/weir/bench/parts"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream"
)

// PartsOptions configures Parts. All fields are required.
type PartsOptions struct {
	Workloads   []string // of PartsWorkloads
	Events      int64
	StateBudget int64 // bytes
	// Whole returns the CPU seconds of a query of Nexmark or a workload of the main job, in a process of its own.
	Whole func(ctx context.Context, workload string) (float64, error)
	Tell  func(WorkloadParts) // hears what is done
}

// PartsResult tells how close workloads come to what the machine can; the JSON of weir bench parts.
type PartsResult struct {
	Bench     string          `json:"bench"`
	Events    int64           `json:"events"`
	Workloads []WorkloadParts `json:"workloads"`
	Machine   Machine         `json:"machine"`
	Commit    string          `json:"commit"`
}

// WorkloadParts are the irreducible parts of a workload beside all of it, in CPU time for each event.
type WorkloadParts struct {
	Workload string `json:"workload"`
	parts.Costs
	Parts float64 `json:"parts_ns"`
	Whole float64 `json:"whole_ns"`
	Share float64 `json:"share"` // of the parts in the whole, 0 to 1
}

// PartsWorkloads returns all that move rows.
func PartsWorkloads() (names []string) {
	for _, q := range nexmark.Queries() {
		names = append(names, q.Name)
	}
	return append(append(names, Workloads()...), parts.State)
}

// Parts runs each workload, and right after it its parts alone.
func Parts(ctx context.Context, o PartsOptions) (r PartsResult, err error) {
	r = PartsResult{Bench: "parts", Events: o.Events, Machine: ThisMachine(), Commit: Commit()}
	for _, name := range o.Workloads {
		if !slices.Contains(PartsWorkloads(), name) {
			return r, fmt.Errorf("bench: there is no workload %q: there are %s", name, strings.Join(PartsWorkloads(), ", "))
		}
	}
	if o.Events < 1 {
		return r, fmt.Errorf("bench: Events is %d: want at least 1", o.Events)
	}
	for _, name := range o.Workloads {
		whole := o.Whole
		if name == parts.State {
			whole = o.loadState
		}
		debug.FreeOSMemory() // both pay for memory that they touch first
		seconds, err := whole(ctx, name)
		if err != nil {
			return r, fmt.Errorf("%s: %w", name, err)
		}
		debug.FreeOSMemory()
		w := WorkloadParts{Workload: name, Whole: seconds * 1e9 / float64(o.Events)}
		if w.Costs, err = parts.Measure(ctx, name, o.Events); err != nil {
			return r, fmt.Errorf("the parts of %s: %w", name, err)
		}
		w.Parts, w.Share = w.Sum(), w.Sum()/w.Whole
		o.Tell(w)
		r.Workloads = append(r.Workloads, w)
	}
	return r, nil
}

// loadState returns the CPU seconds of the load of State, with a key for each event.
func (o PartsOptions) loadState(ctx context.Context, name string) (float64, error) {
	j := &stateJob{wall: clock.Wall()}
	u, err := Run(ctx, Job{Name: name, Parallelism: 2, StateBudget: o.StateBudget, Interval: time.Second, Build: func(g *stream.Graph) error {
		touches := stream.Read(g, "load", gen.Sequence(o.Events, func(i int64) touch { return touch{Key: i} }))
		stream.Discard(stream.Actors(stream.KeyBy(touches, func(t touch) int64 { return t.Key }), "entries", j.entry), "nothing")
		return nil
	}})
	return u.CPUSeconds, err
}
