package jobmem

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
)

// Limits are in bytes. A zero field means no limit.
type Limits struct {
	Job     int64
	Process int64 // of all jobs together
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

	operators map[operatorKey]*Operator
	pins      map[*Reservation]bool // those that are not empty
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

// enforce fails a job if the growth of an account has exceeded a limit.
func (p *Pool) enforce(a *Account) {
	var e ExceededError
	switch {
	case a.Room() < 0:
		e.Permanent = true
		e.limit = fmt.Sprintf("its limit is %d MiB", a.limit>>20)
		e.raise = "raise --job-memory on the task managers"
	case p.Room() < 0:
		a = slices.MaxFunc(p.accounts, func(a, b *Account) int { return cmp.Compare(a.pinned.Load(), b.pinned.Load()) })
		e.Permanent = a.pinned.Load() > p.limit/10*9
		e.limit = fmt.Sprintf("it is the largest on a node that has %d MiB for all jobs", p.limit>>20)
		e.raise = "give the node more memory or fewer jobs"
	default:
		return
	}
	e.pinned = a.pinned.Load()
	for r := range a.pins {
		if bytes := r.bytes.Load(); bytes > e.bytes {
			e.operator, e.use, e.bytes = r.op.name, r.use, bytes
		}
	}
	a.leave(&e)
	a.fail(&e)
}

// An ExceededError says that a job has failed for lack of memory, and names its largest pinned reservation.
type ExceededError struct {
	// Permanent is false if the job may fit at another time or on another node, so that a restart is worth trying.
	Permanent bool

	operator      string
	use           Use
	bytes, pinned int64
	limit, raise  string
}

func (e *ExceededError) Error() string {
	return fmt.Sprintf("the job needs %d MiB of memory, and %s. Operator %q needs %d MiB for %s. %s, or %s",
		(e.pinned+1<<20-1)>>20, e.limit, e.operator, e.bytes>>20, e.use.What, e.use.Cure, e.raise)
}
