package jobmem

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
)

// Limits are in bytes. A zero field means no limit.
type Limits struct {
	Job     int64 // beyond which a job spills and is warned
	Process int64 // of all jobs together, beyond which one fails
}

// usage is changed under Pool.mu, and may be read without it.
type usage struct {
	limit         int64
	total, pinned atomic.Int64
}

func (u *usage) add(total, pinned int64) {
	u.total.Add(total)
	u.pinned.Add(pinned)
}

// Room returns the bytes that pinned memory leaves of the limit.
func (u *usage) Room() int64 { return u.limit - u.pinned.Load() }

func (u *usage) pressure(more int64) bool { return u.total.Load()+more > u.limit/4*3 }

// A Pool is the memory of the jobs in a process.
type Pool struct {
	usage
	limits Limits
	dir    string

	mu       sync.Mutex // guards accounts, and the mutable fields of accounts, operators and reservations
	accounts []*Account // that have neither failed nor been closed
}

// NewPool returns a pool whose jobs may spill to folders in dir.
func NewPool(limits Limits, dir string) *Pool {
	return &Pool{usage: usage{limit: cmp.Or(limits.Process, math.MaxInt64)}, limits: limits, dir: dir}
}

// An Account is the memory of one attempt of a job.
type Account struct {
	usage
	pool *Pool
	fail func(error)

	// Warn, if it is set before the first reservation, is told once that pinned memory exceeds Limits.Job. It must not
	// use the pool.
	Warn func(text string)

	operators map[operatorKey]*Operator
	pins      map[*Reservation]bool // those that are not empty
	warned    bool
	closers   []func() error
	err       error // why it has left the pool
}

// Open adds an account. fail is called at most once, with an *ExceededError, and must end the attempt. It must not
// block or use the pool.
func (p *Pool) Open(fail func(error)) *Account {
	a := &Account{pool: p, fail: fail, operators: map[operatorKey]*Operator{}, pins: map[*Reservation]bool{}}
	a.limit = cmp.Or(p.limits.Job, math.MaxInt64)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.accounts = append(p.accounts, a)
	return a
}

var errClosed = errors.New("jobmem: the attempt has ended")

// Close releases all reservations, and calls the functions of Operator.OnClose.
func (a *Account) Close() (err error) {
	a.pool.mu.Lock()
	a.leave(errClosed)
	closers := a.closers
	a.closers = nil
	a.pool.mu.Unlock()
	for _, f := range closers {
		err = errors.Join(err, f())
	}
	return err
}

// leave takes the account out of the pool. A failed job still holds its memory for a moment, but no second job should
// fail because of that.
func (a *Account) leave(why error) {
	if p := a.pool; a.err == nil {
		p.add(-a.total.Load(), -a.pinned.Load())
		p.accounts = slices.DeleteFunc(p.accounts, func(b *Account) bool { return b == a })
	}
	a.err = why
}

// enforce is called when the pinned memory of an account has grown.
func (p *Pool) enforce(a *Account) {
	if a.Room() < 0 && !a.warned && a.Warn != nil {
		a.warned = true
		a.Warn(a.explain(fmt.Sprintf("--job-memory is %d MiB", a.limit>>20), "raise --job-memory"))
	}
	if p.Room() >= 0 {
		return
	}
	a = slices.MaxFunc(p.accounts, func(a, b *Account) int { return cmp.Compare(a.pinned.Load(), b.pinned.Load()) })
	limit := fmt.Sprintf("it is the largest on a node that has %d MiB for all jobs", p.limit>>20)
	err := &ExceededError{
		Permanent: a.Room() < 0 || a.pinned.Load() > p.limit/10*9,
		text:      a.explain(limit, "give the node more memory or fewer jobs"),
	}
	a.leave(err)
	a.fail(err)
}

// explain names the largest pinned reservation of an account that has some.
func (a *Account) explain(limit, raise string) string {
	bySize := func(a, b *Reservation) int { return cmp.Compare(a.bytes.Load(), b.bytes.Load()) }
	r := slices.MaxFunc(slices.Collect(maps.Keys(a.pins)), bySize)
	return fmt.Sprintf("the job needs %d MiB of memory, and %s. Operator %q needs %d MiB for %s. %s, or %s",
		(a.pinned.Load()+1<<20-1)>>20, limit, r.op.name, r.bytes.Load()>>20, r.use.What, r.use.Cure, raise)
}

// An ExceededError says that a job has failed for lack of memory.
type ExceededError struct {
	// Permanent is false if the job may fit at another time or on another node, so that a restart is worth trying.
	Permanent bool

	text string
}

func (e *ExceededError) Error() string { return e.text }
