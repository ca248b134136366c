package process

import (
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// A worker that is prepared is a process of its own beside the one that runs the job: it may
// be for other code, which no process can load beside the first. The Deploy that it waits for
// makes it the job's; until then it is told nothing but what a head start takes.
//
// An attempt that goes on with the memory of the one before is a guest in that one's process instead. With
// a head start the process outlives its own attempt until the guest is claimed or forgotten.

// prepared is what a worker was asked to prepare for.
type prepared struct {
	control.Prepare
	heard  bool        // it can be told: its process runs and knows how
	here   bool        // it needs no process
	host   *worker     // whose process it runs in; nil: its own, or none
	begun  bool        // it has a head start, which the job manager ends
	heirs  bool        // and other processes have rows that come before its own
	forget *time.Timer // unless it is asked again
}

// prepare passes a Prepare to the process that is to run the attempt. w.mu is held.
func (w *Workers) prepare(m control.Prepare) {
	p := w.next[m.Job]
	if p != nil && p.to == m.To && p.pack == m.Pack && (p.asked.begun || p.asked.Stays || !m.Stays) {
		if !p.asked.begun {
			p.asked.Prepare = m
			p.asked.forget.Reset(control.PreparedFor)
			w.tell(p, m)
		}
		return
	}
	if w.closed {
		return
	}
	w.forget(p)
	p = newWorker(m.Deploy)
	p.ahead = true
	p.asked = prepared{Prepare: m, forget: time.AfterFunc(control.PreparedFor, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.forget(p)
	})}
	w.next[m.Job] = p
	host := w.byJob[m.Job]
	if m.Stays && host != nil && host.moves && host.pack == m.Pack {
		p.asked.host = host
		p.end()
		w.tell(p, m)
		return
	}
	w.wg.Go(func() {
		command, err := w.opts.Command(m.Pack)
		if err == nil && command != nil {
			if err = w.start(p, command, m.To); err == nil {
				return
			}
		}
		p.end()
		w.mu.Lock()
		if err != nil {
			w.forget(p)
			defer w.opts.Up.Send(control.Prepared{To: m.To, Refused: err.Error(), Unfit: true})
		} else if p.asked.here = true; w.next[p.job] == p {
			w.tell(p, p.asked.Prepare)
		}
		w.mu.Unlock()
	})
}

// tell passes a message on to whoever is prepared, and reports whether somebody is. w.mu is held.
func (w *Workers) tell(p *worker, m control.Message) bool {
	switch {
	case p.asked.here:
		w.here.Send(m)
	case p.asked.host != nil:
		p.asked.host.out.Put(m)
	case p.asked.heard:
		p.out.Put(m)
	default:
		return false
	}
	return true
}

// guest returns what is prepared in the process of p, or in this one for nil. w.mu is held.
func (w *Workers) guest(job dataflow.JobID, p *worker) *worker {
	g := w.next[job]
	if g != nil && g.asked.host == p && (p != nil || g.asked.here) {
		return g
	}
	return nil
}

// outlives is told that an attempt has stopped in the process of p, or in this one for nil. It reports whether a head start
// goes on there, which keeps a share of the state budget. w.mu is held.
func (w *Workers) outlives(to control.To, p *worker) bool {
	w.shares.end(to)
	g := w.guest(to.Job, p)
	if g == nil || !g.asked.begun || to.Attempt >= g.to.Attempt {
		return false
	}
	w.shares.begin(g.asked.Deploy)
	return true
}

// beside takes the messages of a head start, and reports whether m needs no more. w.mu is held.
func (w *Workers) beside(m control.Message) bool {
	p := w.next[m.Target().Job]
	prepared := p != nil && p.to == m.Target()
	switch m := m.(type) {
	case control.Deploy:
		if m.Beside == nil {
			return false
		}
		if prepared && w.tell(p, m) {
			p.asked.begun, p.asked.heirs = true, len(m.Beside.Heirs) > 0
			p.asked.forget.Stop()
		} else {
			go w.opts.Up.Send(control.Failed{To: m.To, Reason: "no process is prepared for it"})
		}
		return true
	case control.Cut:
		if prepared {
			if p.asked.heirs {
				w.rank(p, ordinary)
			} else {
				w.rank(p, beginning)
			}
			w.tell(p, m)
		}
		return true
	case control.Cancel:
		if prepared {
			w.forget(p)
		}
	}
	return false
}

// waits reports whether p is not the job's yet.
func (w *Workers) waits(p *worker) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return p.ahead
}

// speaks hears that the process of p runs. An older one cannot be told to prepare; that it
// runs is half of it.
func (w *Workers) speaks(p *worker, version versionLine) {
	w.mu.Lock()
	defer w.mu.Unlock()
	p.canProfile = version.Profiles
	switch {
	case w.next[p.job] != p:
	case version.Protocol < 2:
		w.opts.Up.Send(control.Prepared{To: p.to})
	default:
		p.asked.heard = true
		p.out.Put(p.asked.Prepare)
	}
}

// claim makes the process that was prepared for an attempt the one of its job. w.mu is held.
func (w *Workers) claim(d control.Deploy) {
	p := w.next[d.Job]
	if p == nil || d.Attempt < p.to.Attempt {
		return
	}
	if (p.asked.here || p.asked.host != nil) && p.to == d.To && p.pack == d.Pack && w.byJob[d.Job] == p.asked.host {
		p.asked.forget.Stop()
		delete(w.next, d.Job)
		if p.asked.host != nil {
			p.asked.host.lingers = false
		}
		return
	}
	if p.cmd == nil || w.byJob[d.Job] != nil || p.to != d.To || p.pack != d.Pack { // what runs still ends the former attempt before it begins this one
		w.forget(p)
		return
	}
	p.asked.forget.Stop()
	p.ahead = false
	if p.rank == preparing {
		w.rank(p, ordinary)
	}
	delete(w.next, d.Job)
	w.byJob[d.Job] = p
}

// forget ends a prepared process that is not needed. w.mu is held.
func (w *Workers) forget(p *worker) {
	if p != nil && w.next[p.job] == p {
		p.asked.forget.Stop()
		delete(w.next, p.job)
		p.leave()
		if (p.asked.here || p.asked.host != nil) && p.asked.begun {
			w.tell(p, control.Cancel{To: p.to})
			w.shares.end(p.to)
		}
		host := p.asked.host
		if host != nil && host.lingers {
			w.retire(host)
		}
		w.divide()
	}
}
