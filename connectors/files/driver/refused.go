package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/weirstream/weir/connectors/internal/outside"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/ftp"
	"github.com/weirstream/weir/internal/retry"
	"github.com/weirstream/weir/internal/sftp"
	"github.com/weirstream/weir/stream/spi"
)

// Servers lock the account of who tries a wrong password often: a refused login is tried again after a pause that doubles.
const (
	firstPause  = 2 * time.Minute
	longerPause = 30 * time.Minute
)

// A refused reader is one of a server that does not let the user in. It becomes another one when the server does.
type refused struct {
	outside.State
	env    spi.Env
	clock  clock.Clock
	open   func() (*reader, error)
	ours   []dataflow.SplitState // where to go on
	ids    []string              // of ours
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu      sync.Mutex
	next    *reader // guarded by mu, as what follows: the one that was let in
	in      *reader // the same, when Splits has told its splits
	failure error
}

func isRefused(err error) bool {
	return errors.As(err, new(*sftp.RefusedError)) || errors.Is(err, ftp.ErrLogin)
}

func newRefused(env spi.Env, c clock.Clock, restored []dataflow.SplitState, open func() (*reader, error), why error) *refused {
	r := &refused{env: env, clock: c, open: open}
	for _, st := range restored {
		if spi.OwnsSplit(st.Split, 0, env.Index, env.Parallelism) {
			r.ours, r.ids = append(r.ours, st), append(r.ids, st.Split)
		}
	}
	ctx, cancel := context.WithCancel(context.Background())
	r.cancel = cancel
	r.wg.Go(func() { r.knock(ctx, why) })
	return r
}

// knock tries to log in until that succeeds, fails in another way, or the reader closes.
func (r *refused) knock(ctx context.Context, why error) {
	loop := retry.Policy{First: firstPause, Max: longerPause}.Start(r.clock)
	for isRefused(why) {
		pause := loop.Pause()
		r.Say(fmt.Sprintf("%v: tried again in %v", why, pause))
		r.env.Log.Warn("files source: a server refuses the login", "error", why, "tried again in", pause)
		if loop.Wait(ctx) != nil {
			return
		}
		in, err := r.open()
		r.mu.Lock()
		if why = err; err == nil {
			r.next = in
		}
		r.mu.Unlock()
	}
	r.mu.Lock()
	r.failure = why
	r.mu.Unlock()
	r.Here()
	r.env.Wake()
}

func (r *refused) now() (*reader, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.in, r.failure
}

func (r *refused) Splits() ([]string, int) {
	r.mu.Lock()
	if r.next != nil {
		r.in, r.next = r.next, nil
	}
	r.mu.Unlock()
	if in, _ := r.now(); in != nil {
		return in.Splits()
	}
	return r.ids, -1
}

func (r *refused) Poll(b spi.Batch, most int, bad *[]spi.Rejected) (int, int, error) {
	in, err := r.now()
	if in == nil {
		return 0, 0, err
	}
	return in.Poll(b, most, bad)
}

func (r *refused) Ended() bool {
	in, _ := r.now()
	return in != nil && in.Ended()
}

func (r *refused) Snapshot() []dataflow.SplitState {
	if in, _ := r.now(); in != nil {
		return in.Snapshot()
	}
	return r.ours
}

func (r *refused) Completed(epoch dataflow.Epoch, at []dataflow.SplitState) {
	if in, _ := r.now(); in != nil {
		in.Completed(epoch, at)
	}
}

func (r *refused) NeedsCheckpoint() bool {
	in, _ := r.now()
	return in != nil && in.NeedsCheckpoint()
}

func (r *refused) Lag() int64 {
	if in, _ := r.now(); in != nil {
		return in.Lag()
	}
	return -1
}

func (r *refused) Supply(to []spi.Supply) []spi.Supply {
	if in, _ := r.now(); in != nil {
		return in.Supply(to)
	}
	return append(to, make([]spi.Supply, len(r.ids))...) // spi.Waiting
}

func (r *refused) HoldsTime() bool {
	in, _ := r.now()
	return in == nil || in.HoldsTime()
}

func (r *refused) Place(split int) string {
	if in, _ := r.now(); in != nil {
		return in.Place(split)
	}
	return ""
}

func (r *refused) Awaits() string {
	if in, _ := r.now(); in != nil {
		return in.Awaits()
	}
	return r.State.Awaits()
}

func (r *refused) Close() error {
	r.cancel()
	r.wg.Wait()
	if in := cmp.Or(r.in, r.next); in != nil {
		return in.Close()
	}
	return nil
}
