package supervisor

import (
	"context"
	"errors"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

const (
	maxIdleWarm = 4                // warm processes without a task
	maxWarmAge  = 15 * time.Minute // after which new tasks get a new one, and so see upgraded packages
)

// A warmKey is what tasks must share to be forked from one process.
type warmKey struct {
	python, folder string
	airflow2       bool
}

// A pool has the warm processes of a node.
type pool struct {
	dir    string
	as     *syscall.Credential
	unpack func(dir string) error // Options.Unpack
	ctx    context.Context
	stop   context.CancelFunc
	wg     sync.WaitGroup

	mu       sync.Mutex // guards the fields below, and users and retired of each warm
	unpacked bool
	all      []*warm // the most recently used one is last
}

func newPool(dir string, as *syscall.Credential, unpack func(dir string) error) *pool {
	p := &pool{dir: dir, as: as, unpack: unpack}
	p.ctx, p.stop = context.WithCancel(context.Background())
	return p
}

// acquire returns a process that stays until release. It may still be importing.
func (p *pool) acquire(key warmKey) (*warm, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := slices.IndexFunc(p.all, func(w *warm) bool { return w.key == key && !w.retired && w.alive() }); i >= 0 {
		w := p.all[i]
		w.users++
		p.all = append(slices.Delete(p.all, i, i+1), w)
		return w, nil
	}
	if p.unpack == nil {
		return nil, errors.New("this program was built without the support for Airflow: run the task with weir")
	}
	if !p.unpacked {
		if err := errors.Join(os.RemoveAll(p.dir), os.MkdirAll(p.dir, 0o755), p.unpack(p.dir)); err != nil {
			return nil, err
		}
		p.unpacked = true
	}
	w, err := startWarm(p.dir, key, p.as)
	if err != nil {
		return nil, err
	}
	w.users = 1
	p.all = append(p.all, w)
	p.wg.Go(func() { p.retireLater(w) })
	return w, nil
}

func (p *pool) retireLater(w *warm) {
	timer := clock.Wall().NewTimer(maxWarmAge)
	defer timer.Stop()
	select {
	case <-timer.C():
	case <-w.exited:
	case <-p.ctx.Done():
	}
	p.mu.Lock()
	w.retired = true
	p.trim()
	p.mu.Unlock()
	<-w.exited
}

func (p *pool) release(w *warm) {
	p.mu.Lock()
	defer p.mu.Unlock()
	w.users--
	p.trim()
}

// trim ends the idle processes that are retired or too many.
func (p *pool) trim() {
	idle := 0
	for i, w := range slices.Backward(p.all) {
		switch {
		case w.users > 0:
		case w.retired || idle == maxIdleWarm:
			w.kill()
			p.all = slices.Delete(p.all, i, i+1)
		default:
			idle++
		}
	}
}

func (p *pool) close() {
	p.stop()
	p.wg.Wait()
}
