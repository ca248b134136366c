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

// preparation is what a worker was asked to prepare for.
type preparation struct {
	control.Prepare
	reachable     bool        // it can be told: its process runs and knows how
	inProcess     bool        // it needs no process
	host          *worker     // whose process it runs in; nil: its own, or none
	isStandby     bool        // it has a head start, which the job manager ends
	hasSuccessors bool        // and other processes have rows that come before its own
	expiry        *time.Timer // unless it is asked again
}

// prepare passes a Prepare to the process that is to run the attempt. w.mu is held.
func (w *Workers) prepare(m control.Prepare) {
	p := w.prepared[m.Job]
	if p != nil && p.to == m.To && p.pack == m.Pack && (p.preparation.isStandby || p.preparation.Stays || !m.Stays) {
		if !p.preparation.isStandby {
			p.preparation.Prepare = m
			p.preparation.expiry.Reset(control.PreparedFor)
			w.sendToPrepared(p, m)
		}
		return
	}
	if w.closed {
		return
	}
	w.discardPrepared(p)
	p = newWorker(m.Deploy)
	p.unclaimed = true
	p.preparation = preparation{Prepare: m, expiry: time.AfterFunc(control.PreparedFor, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.discardPrepared(p)
	})}
	w.prepared[m.Job] = p
	host := w.byJob[m.Job]
	if m.Stays && host != nil && host.canColocate && host.pack == m.Pack {
		p.preparation.host = host
		p.cancel()
		w.sendToPrepared(p, m)
		return
	}
	w.wg.Go(func() {
		command, err := w.opts.Command(m.Pack)
		if err == nil && command != nil {
			if err = w.start(p, command, m.To); err == nil {
				return
			}
		}
		p.cancel()
		w.mu.Lock()
		if err != nil {
			w.discardPrepared(p)
			defer w.opts.Up.Send(control.Prepared{To: m.To, Refused: err.Error(), Unfit: true})
		} else {
			p.preparation.inProcess = true
			if w.prepared[p.job] == p {
				w.sendToPrepared(p, p.preparation.Prepare)
			}
		}
		w.mu.Unlock()
	})
}

// sendToPrepared passes a message on to whoever is prepared, and reports whether somebody is. w.mu is held.
func (w *Workers) sendToPrepared(p *worker, m control.Message) bool {
	switch {
	case p.preparation.inProcess:
		w.local.Send(m)
	case p.preparation.host != nil:
		p.preparation.host.out.Put(m)
	case p.preparation.reachable:
		p.out.Put(m)
	default:
		return false
	}
	return true
}

// colocatedIn returns what is prepared in the process of p, or in this one for nil. w.mu is held.
func (w *Workers) colocatedIn(job dataflow.JobID, p *worker) *worker {
	g := w.prepared[job]
	if g != nil && g.preparation.host == p && (p != nil || g.preparation.inProcess) {
		return g
	}
	return nil
}

// releaseShare is told that an attempt has stopped in the process of p, or in this one for nil. It reports whether a head start
// goes on there, which keeps a share of the state budget. w.mu is held.
func (w *Workers) releaseShare(to control.To, p *worker) bool {
	w.shares.remove(to)
	g := w.colocatedIn(to.Job, p)
	if g == nil || !g.preparation.isStandby || to.Attempt >= g.to.Attempt {
		return false
	}
	w.shares.add(g.preparation.Deploy)
	return true
}

// routeToStandby takes the messages of a head start, and reports whether m needs no more. w.mu is held.
func (w *Workers) routeToStandby(m control.Message) bool {
	p := w.prepared[m.Target().Job]
	prepared := p != nil && p.to == m.Target()
	switch m := m.(type) {
	case control.Deploy:
		if m.Beside == nil {
			return false
		}
		if prepared && w.sendToPrepared(p, m) {
			p.preparation.isStandby, p.preparation.hasSuccessors = true, len(m.Beside.Heirs) > 0
			p.preparation.expiry.Stop()
		} else {
			go w.opts.Up.Send(control.Failed{To: m.To, Reason: "no process is prepared for it"})
		}
		return true
	case control.Cut:
		if prepared {
			if p.preparation.hasSuccessors {
				w.setPriority(p, normalPriority)
			} else {
				w.setPriority(p, takeoverPriority)
			}
			w.sendToPrepared(p, m)
		}
		return true
	case control.Cancel:
		if prepared {
			w.discardPrepared(p)
		}
	}
	return false
}

// isUnclaimed reports whether p is not the job's yet.
func (w *Workers) isUnclaimed(p *worker) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return p.unclaimed
}

// handleVersion hears that the process of p runs. An older one cannot be told to prepare; that it
// runs is half of it.
func (w *Workers) handleVersion(p *worker, version versionLine) {
	w.mu.Lock()
	defer w.mu.Unlock()
	p.canProfile = version.Profiles
	switch {
	case w.prepared[p.job] != p:
	case version.Protocol < 2:
		w.opts.Up.Send(control.Prepared{To: p.to})
	default:
		p.preparation.reachable = true
		p.out.Put(p.preparation.Prepare)
	}
}

// claim makes the process that was prepared for an attempt the one of its job. w.mu is held.
func (w *Workers) claim(d control.Deploy) {
	p := w.prepared[d.Job]
	if p == nil || d.Attempt < p.to.Attempt {
		return
	}
	if (p.preparation.inProcess || p.preparation.host != nil) && p.to == d.To && p.pack == d.Pack && w.byJob[d.Job] == p.preparation.host {
		p.preparation.expiry.Stop()
		delete(w.prepared, d.Job)
		if p.preparation.host != nil {
			p.preparation.host.keptForStandby = false
		}
		return
	}
	if p.cmd == nil || w.byJob[d.Job] != nil || p.to != d.To || p.pack != d.Pack { // what runs still ends the former attempt before it begins this one
		w.discardPrepared(p)
		return
	}
	p.preparation.expiry.Stop()
	p.unclaimed = false
	if p.priority == preparingPriority {
		w.setPriority(p, normalPriority)
	}
	delete(w.prepared, d.Job)
	w.byJob[d.Job] = p
}

// discardPrepared ends a prepared process that is not needed. w.mu is held.
func (w *Workers) discardPrepared(p *worker) {
	if p != nil && w.prepared[p.job] == p {
		p.preparation.expiry.Stop()
		delete(w.prepared, p.job)
		p.closeInput()
		if (p.preparation.inProcess || p.preparation.host != nil) && p.preparation.isStandby {
			w.sendToPrepared(p, control.Cancel{To: p.to})
			w.shares.remove(p.to)
		}
		host := p.preparation.host
		if host != nil && host.keptForStandby {
			w.retire(host)
		}
		w.distributeBudget()
	}
}
