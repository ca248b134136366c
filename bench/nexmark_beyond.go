package bench

import "fmt"

// What a query must hold to whose state is many times its budget.
const (
	beyondShare = 0.30      // of the events per CPU second that it has in memory
	beyondRSS   = 512 << 20 // resident beside the budget
)

// NexmarkBeyond is a query run twice over the same events: with all its state in memory, and
// with a budget for a part of what that run held.
type NexmarkBeyond struct {
	Bench    string        `json:"bench"`
	Query    string        `json:"query"`
	Budget   int64         `json:"state_budget_bytes"` // of the second run
	Share    float64       `json:"share"`              // of events per CPU second that is left to it
	Missed   []string      `json:"missed,omitempty"`
	InMemory NexmarkResult `json:"in_memory"`
	Beyond   NexmarkResult `json:"beyond"`
}

// Beyond calls run with an ample budget, and then with one that the state is so many times.
// Each run needs a process of its own, whose peak memory it reports.
func Beyond(ample, times int64, run func(budget int64) (NexmarkResult, error)) (r NexmarkBeyond, err error) {
	if r.InMemory, err = run(ample); err != nil {
		return r, err
	}
	r.Bench, r.Query = "nexmark-beyond", r.InMemory.Query
	state := r.InMemory.StateBytes
	if state > ample/8*3 { // tables have three quarters, and write early from half of that
		return r, fmt.Errorf("bench: %d MiB of state are not at ease in a budget of %d MiB: give three times the state, or fewer events", state>>20, ample>>20)
	}
	if r.Budget = state / times &^ (1<<20 - 1); r.Budget == 0 {
		return r, fmt.Errorf("bench: %d KiB of state are too little to divide by %d: give more events, or a higher density", state>>10, times)
	}
	if r.Beyond, err = run(r.Budget); err != nil {
		return r, err
	}
	if r.Share = r.Beyond.PerCPU / r.InMemory.PerCPU; r.Share <= beyondShare {
		r.Missed = append(r.Missed, "speed")
	}
	if r.Beyond.RSSBytes > r.Budget+beyondRSS {
		r.Missed = append(r.Missed, "memory")
	}
	return r, nil
}
