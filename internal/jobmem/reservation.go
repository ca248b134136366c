package jobmem

import (
	"context"
	"sync/atomic"
)

// An Operator is the memory of one operator in one subtask.
type Operator struct {
	account *Account
	name    string
	bytes   atomic.Int64
}

type operatorKey struct {
	name    string
	subtask int
}

// Operator returns the same value for the same arguments, and nil if the account is nil.
func (a *Account) Operator(name string, subtask int) *Operator {
	if a == nil {
		return nil
	}
	a.pool.mu.Lock()
	defer a.pool.mu.Unlock()
	key := operatorKey{name, subtask}
	if a.operators[key] == nil {
		a.operators[key] = &Operator{account: a, name: name}
	}
	return a.operators[key]
}

type contextKey struct{}

// NewContext returns a context for the background work of an operator, or for its connector.
func NewContext(ctx context.Context, o *Operator) context.Context {
	return context.WithValue(ctx, contextKey{}, o)
}

// FromContext returns the operator of a context, or nil.
func FromContext(ctx context.Context) *Operator {
	o, _ := ctx.Value(contextKey{}).(*Operator)
	return o
}

// Bytes returns the sum of its reservations.
func (o *Operator) Bytes() int64 {
	if o == nil {
		return 0
	}
	return o.bytes.Load()
}

// Limited reports whether any limit applies.
func (o *Operator) Limited() bool { return o != nil && o.account.pool.limits != Limits{} }

// Pressure reports whether the job or the process would be above three quarters of its limit with so many bytes more.
func (o *Operator) Pressure(more int64) bool {
	return o != nil && (o.account.pressure(more) || o.account.pool.pressure(more))
}

// Allowance returns how much one holder may pin in order to be faster: a quarter of the job's limit, and at most a
// sixteenth of what the process has left, so that many such holders still leave room. It is 0 if no limit is known.
func (o *Operator) Allowance() int64 {
	if !o.Limited() {
		return 0
	}
	return min(o.account.limit/4, o.account.pool.Room()/16)
}

// SpillDir returns a local folder for temporary folders, or "" if there is none. It may not exist yet.
func (o *Operator) SpillDir() string {
	if o == nil {
		return ""
	}
	return o.account.pool.dir
}

// OnClose has f called when the attempt has ended. If it has ended already, OnClose returns an error instead.
func (o *Operator) OnClose(f func() error) error {
	if o == nil {
		return nil
	}
	a := o.account
	a.pool.mu.Lock()
	defer a.pool.mu.Unlock()
	if a.err == nil {
		a.closers = append(a.closers, f)
	}
	return a.err
}

// A Use describes pinned memory for an ExceededError.
type Use struct {
	What string // follows "needs 5 MiB for"
	Cure string // a sentence without its period
}

// A Reservation is the memory of one holder. It starts empty.
type Reservation struct {
	op    *Operator
	use   Use // zero if it is spillable
	bytes atomic.Int64
}

// Pinned returns a reservation of memory that cannot be given up, for Resize.
func (o *Operator) Pinned(use Use) *Reservation {
	if o == nil {
		return nil
	}
	return &Reservation{op: o, use: use}
}

// Spillable returns a reservation of memory that can be given up, for Report.
func (o *Operator) Spillable() *Reservation { return o.Pinned(Use{}) }

const (
	granule    = 16 << 10 // sizes are rounded up to it, so that most calls take no lock
	maxBytes   = 1 << 50  // keeps sums from overflowing
	leastSpill = 4 << 20  // less is not worth a file
)

// Resize sets the size. After an error the job has failed, and the caller must not allocate the memory.
func (r *Reservation) Resize(bytes int64) error {
	bytes = (min(bytes, maxBytes) + granule - 1) &^ (granule - 1)
	if r == nil || bytes == r.bytes.Load() {
		return nil
	}
	a := r.op.account
	a.pool.mu.Lock()
	defer a.pool.mu.Unlock()
	if a.err != nil {
		return a.err
	}
	grown, pinned := bytes-r.bytes.Swap(bytes), int64(0)
	if r.use != (Use{}) {
		pinned, a.pins[r] = grown, true
	}
	if bytes == 0 {
		delete(a.pins, r)
	}
	r.op.bytes.Add(grown)
	a.add(grown, pinned)
	a.pool.add(grown, pinned)
	if pinned > 0 {
		a.pool.enforce(a)
	}
	return a.err
}

// Report sets the size of spillable memory, and reports whether the holder should give it up now.
func (r *Reservation) Report(bytes int64) (spill bool) {
	_ = r.Resize(bytes) // an error means that the attempt is ending for another reason
	return r != nil && bytes >= leastSpill && r.op.Pressure(0)
}

// Release empties the reservation. It may be used again.
func (r *Reservation) Release() { r.Report(0) }
