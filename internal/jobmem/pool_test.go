package jobmem

import (
	"errors"
	"testing"
)

const mib = 1 << 20

type job struct {
	*Account
	op       *Operator
	rows     *Reservation
	failures []*ExceededError
}

func newJob(p *Pool) *job {
	j := &job{}
	j.Account = p.Open(func(err error) { j.failures = append(j.failures, err.(*ExceededError)) })
	j.op = j.Operator("sort", 0)
	j.rows = j.op.Pinned(Use{What: "its rows", Cure: "Sort less"})
	return j
}

// Beyond its own limit a job spills and is warned once. It fails, for good, only when the process is full.
func TestJobLimit(t *testing.T) {
	p := NewPool(Limits{Job: 100 * mib, Process: 400 * mib}, "")
	big, neighbour := newJob(p), newJob(p)
	var warnings []string
	big.Warn = func(text string) { warnings = append(warnings, text) }
	cache := big.op.Spillable()
	if cache.Report(75*mib) || !cache.Report(200*mib) || neighbour.op.Pressure(0) {
		t.Error("spilling must begin above three quarters of the limit, and only in that job")
	}
	if err := errors.Join(big.rows.Resize(100*mib), neighbour.rows.Resize(100*mib)); err != nil {
		t.Fatal(err)
	}
	err := big.Operator("join", 0).Pinned(Use{What: "pairs"}).Resize(mib)
	const want = `the job needs 101 MiB of memory, and --job-memory is 100 MiB. Operator "sort" needs 100 MiB ` +
		`for its rows. Sort less, or raise --job-memory`
	if err != nil || big.rows.Resize(299*mib) != nil || len(warnings) != 1 || warnings[0] != want {
		t.Errorf("got %v, and the warnings %q", err, warnings)
	}
	if big.rows.Resize(300*mib) == nil {
		t.Error("the process has exceeded its limit")
	}
	if len(big.failures) != 1 || !big.failures[0].Permanent || neighbour.failures != nil {
		t.Errorf("failures: %v and %v", big.failures, neighbour.failures)
	}
}

// When the jobs together exceed the process, only the largest fails.
func TestProcessLimit(t *testing.T) {
	for size, permanent := range map[int64]bool{60: false, 95: true} {
		p := NewPool(Limits{Process: 100 * mib}, "")
		small, big := newJob(p), newJob(p)
		if err := errors.Join(big.rows.Resize(size*mib), small.rows.Resize(45*mib), small.rows.Resize(50*mib)); err != nil {
			t.Fatal(err)
		}
		if len(big.failures) != 1 || big.failures[0].Permanent != permanent || small.failures != nil {
			t.Errorf("%d MiB: failures %v and %v", size, big.failures, small.failures)
		}
		big.rows.Release()
		if err := errors.Join(big.Close(), small.Close()); err != nil || p.Room() != 100*mib || p.total.Load() != 0 {
			t.Errorf("%d bytes are left, error %v", p.total.Load(), err)
		}
	}
}

func TestOnClose(t *testing.T) {
	j, calls := newJob(NewPool(Limits{}, "")), 0
	count := func() error { calls++; return nil }
	err := errors.Join(j.op.OnClose(count), j.Close(), j.Close())
	if err != nil || calls != 1 || j.op.OnClose(count) == nil {
		t.Errorf("%d calls, error %v", calls, err)
	}
}
