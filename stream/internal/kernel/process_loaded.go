package kernel

import (
	"context"
	"errors"
	"math"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// ReloadsFailed counts the times that a value could not be loaded again, so that the old one stayed in use.
const ReloadsFailed = "reloads_failed_total"

// processLoaded is a processMany whose function needs a value that is loaded in the background. It takes no row
// before the value is there, so it never holds one.
type processLoaded struct {
	processMany
	emits   RowType
	rows    spi.Runner // handles the rows once the value is there: processMany, or an isolated one
	load    func(context.Context) (ManyFunc, error)
	refresh int64 // microseconds; 0: never
	maxAge  int64 // microseconds after a load from which rows wait for the next; 0: they never do

	loaded bool
	next   int64 // the processing time from which a row starts the next load
	err    error // of the first load

	expires int64 // the processing time at which the value reaches maxAge
	expired bool  // rows wait for the load that is running
	awaited bool  // rows have waited for this value, so they get it however small maxAge is
}

// NewProcessLoaded returns that operator. load returns the function for the value that it has loaded.
func NewProcessLoaded(in, out RowType, load func(context.Context) (ManyFunc, error), refresh, maxAge int64,
	sides *Sides) spi.Runner {
	p := &processLoaded{emits: out, load: load, refresh: refresh, maxAge: maxAge}
	p.in, p.out = in, Emission{Sides: sides, Main: NewPort(0, out)}
	p.rows = &p.processMany
	return p
}

// isolate makes dead letters of the rows on which the function fails. The loaded value outlives those failures.
func (p *processLoaded) isolate(newSides func() *Sides, l *Letters) {
	current := func(e *Emission, in spi.Batch, from, to int) error { return p.f(e, in, from, to) }
	p.rows = newIsolated(func() (spi.Runner, error) { return NewProcessMany(p.in, p.emits, current, newSides()), nil }, l)
}

// Open implements spi.Runner.
func (p *processLoaded) Open(h spi.Host, _ []byte) error {
	p.H = h
	p.start()
	return p.rows.Open(h, nil)
}

func (p *processLoaded) start() {
	var f ManyFunc
	var err error
	p.next = math.MaxInt64
	p.H.Go(func(ctx context.Context) {
		f, err = p.load(ctx)
		spi.Requests(ctx).Report("the lookup table", err)
	}, func() {
		switch {
		case err == nil:
			p.f, p.loaded = f, true
		case p.loaded:
			p.H.Count(ReloadsFailed, 1)
		default:
			p.err = err
		}
		p.expires, p.expired, p.awaited = p.H.Now()+p.maxAge, false, p.expired
		if p.refresh > 0 {
			p.next = p.H.Now() + p.refresh
		}
	})
}

// Step implements spi.Runner.
func (p *processLoaded) Step(port int, batch spi.Batch, from int) (int, error) {
	if !p.loaded {
		return 0, nil
	}
	now := p.H.Now()
	if now >= p.next {
		p.start()
	}
	p.expired, p.awaited = p.maxAge > 0 && now >= p.expires && !p.awaited, false
	if p.expired {
		return 0, nil
	}
	return p.rows.Step(port, batch, from)
}

// Room implements spi.Waiter.
func (p *processLoaded) Room() int {
	if !p.loaded || p.expired {
		return 0
	}
	return math.MaxInt
}

// Returned implements spi.Waiter.
func (p *processLoaded) Returned() (bool, error) { return true, p.err }

// Holds implements spi.Waiter.
func (*processLoaded) Holds() int64 { return dataflow.MaxTime }

// Loose implements spi.Waiter.
func (*processLoaded) Loose() ([][]byte, error) { return nil, nil }

// Resume implements spi.Waiter.
func (*processLoaded) Resume([][]byte) error {
	return errors.New("the checkpoint has rows whose calls were under way, and the operator no longer makes calls: drain the job before it is changed like that")
}
