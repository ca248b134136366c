package udf

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/joblog"
)

// tries is how many processes get a batch before a Failure is reported.
const tries = 3

// A Failure says that a function cannot run, whatever the rows are. It never becomes a dead letter.
type Failure struct{ error }

func (f Failure) Unwrap() error { return f.error }

// IsFailure reports whether an error is or wraps a Failure.
func IsFailure(err error) bool { return errors.As(err, new(Failure)) }

var errStopped = Failure{errors.New("the Python functions are not running")}

// A Runtime supervises the Python processes of a job or a session. They run while somebody holds it.
type Runtime struct {
	User string // of the machine, as whom the processes run; empty for that of this process

	flags []string // of the worker

	mu    sync.Mutex // guards lease and its holders
	lease *lease     // nil without holders
}

// A lease is the processes of a Runtime from its first holder to its last.
type lease struct {
	holders int
	ctx     context.Context
	stop    context.CancelFunc
	running sync.WaitGroup
	log     atomic.Pointer[slog.Logger]
	failure atomic.Pointer[Failure] // so that the search for bad rows does not repeat it

	mu    sync.Mutex       // guards pools and their counts, and orders running.Go before stop
	pools map[string]*pool // by requirements and files
}

// A pool is the processes of the functions that have the same requirements and files.
type pool struct {
	free  chan *process // an element for each that is not busy, which is nil until it is started
	size  int
	users map[string]int // subtasks, by operator
}

// Hold lets the functions run until release is called, and forgets an earlier Failure. What they print goes to log.
// The last release returns when the processes have ended.
func (r *Runtime) Hold(log *slog.Logger) (release func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.lease == nil {
		r.lease = &lease{pools: map[string]*pool{}}
		r.lease.ctx, r.lease.stop = context.WithCancel(context.Background())
	}
	l := r.lease
	l.holders++
	l.log.Store(log)
	l.failure.Store(nil)
	return sync.OnceFunc(func() {
		r.mu.Lock()
		l.holders--
		last := l.holders == 0 && r.lease == l
		if last {
			r.lease = nil
		}
		r.mu.Unlock()
		if last {
			l.end()
		}
	})
}

// Close ends the processes, whoever holds the runtime. It can be held again afterwards.
func (r *Runtime) Close() {
	r.mu.Lock()
	l := r.lease
	r.lease = nil
	r.mu.Unlock()
	if l != nil {
		l.end()
	}
}

func (l *lease) end() {
	l.mu.Lock()
	l.stop()
	l.mu.Unlock()
	l.running.Wait()
}

// Prepare holds the runtime for a subtask of an operator until ctx ends, and returns when the functions are loaded.
// Each subtask of the operator adds a process, up to the number of processors.
func (r *Runtime) Prepare(ctx context.Context, operator string, functions Bundle) error {
	context.AfterFunc(ctx, r.Hold(joblog.FromContext(ctx)))
	together := map[string]Bundle{}
	for _, f := range functions {
		together[f.poolKey()] = append(together[f.poolKey()], f)
	}
	for _, all := range together {
		err := r.use(all[0], operator, func(p *process) error {
			for _, f := range all {
				if err := p.load(f); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (f *Function) poolKey() string { return fmt.Sprint(f.Requirements, f.Files) }

// Computing returns what computes a function for a batch of arguments. Its error is a Failure, or else says that the
// function has raised an exception for some of the rows.
func (r *Runtime) Computing(f *Function) func(arguments *column.Batch) (*column.Vector, error) {
	return func(arguments *column.Batch) (results *column.Vector, err error) {
		request, err := encode(arguments)
		if err != nil {
			return nil, Failure{err}
		}
		err = r.use(f, "", func(p *process) error {
			results, err = p.call(f, request, arguments.Len)
			return err
		})
		return results, err
	}
}

// use calls do with a process for a function, and again with a new one if that dies.
func (r *Runtime) use(f *Function, operator string, do func(*process) error) (err error) {
	l := r.current()
	if l == nil {
		return errStopped
	}
	pool, p := l.take(f, operator)
	defer func() { pool.free <- p }()
	for try := 1; ; try++ {
		if failure := l.failure.Load(); failure != nil {
			return *failure
		}
		if err = nil; p == nil {
			p, err = r.start(l, f)
		}
		if err == nil {
			err = do(p)
		}
		died := errors.As(err, new(death))
		if died {
			p = nil
		}
		switch {
		case err == nil || errors.As(err, new(exception)):
			return err
		case l.ctx.Err() != nil:
			return errStopped
		case died && try < tries:
			l.log.Load().Warn("the Python process is restarted", "function", f.Name, "error", err)
			continue
		case died:
			err = fmt.Errorf("the Python process of %s failed %d times in a row: %w", f.Name, tries, err)
		}
		l.failure.Store(&Failure{err})
		return Failure{err}
	}
}

func (r *Runtime) current() *lease {
	if r == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lease
}

// take waits for a free place in the pool of a function, or adds one. operator names a new user, unless it is empty.
func (l *lease) take(f *Function, operator string) (*pool, *process) {
	key := f.poolKey()
	l.mu.Lock()
	p := l.pools[key]
	if p == nil {
		p = &pool{free: make(chan *process, runtime.GOMAXPROCS(0)), users: map[string]int{}}
		l.pools[key] = p
	}
	if operator != "" {
		p.users[operator]++
	}
	grows := p.size < min(max(p.users[operator], 1), cap(p.free))
	if grows {
		p.size++
	}
	l.mu.Unlock()
	if grows {
		return p, nil
	}
	return p, <-p.free
}
