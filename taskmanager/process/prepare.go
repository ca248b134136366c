package process

import (
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// This file prepares the process for a job's next attempt while the current one still runs, so that a handover (a
// rescale, an upgrade or a drain) does not wait for a process to start. The next attempt gets one of three places:
//   - a new worker process, the usual case, because the attempt may have other code;
//   - the job's current worker process ("colocated"), if it takes over in-memory state there;
//   - this process, if the job needs no worker.
//
// Its record in Workers.prepared goes through these steps:
//
//	Prepare          start the process, and forward the Prepare once it can be received
//	Deploy{Beside}   optional: the attempt runs as a standby beside the current one
//	other Deploy     claim: the process becomes the job's current worker
//
// Invariants:
//   - A job has at most one preparation. It is discarded by a Cancel, by a Prepare for another attempt, or when it is
//     not renewed for control.PreparedFor. A standby attempt does not expire, because the job manager ends it.
//   - Until it is claimed, a prepared process gets only the messages of the preparation and of its standby attempt.
//   - A process stays alive after its own attempt has stopped, as long as it runs a colocated standby attempt.

// A preparation is the state of a worker that is not claimed yet.
type preparation struct {
	control.Prepare
	reachable     bool        // its own process runs, and is new enough to understand Prepare
	inProcess     bool        // it runs in this process
	host          *worker     // the worker in whose process it is colocated, or nil
	isStandby     bool        // it is deployed as a standby attempt
	hasSuccessors bool        // subtasks of that attempt take over in-memory state, on any node
	expiry        *time.Timer // discards it unless the Prepare is repeated
}

// prepare passes a Prepare to the process that is to run the attempt. w.mu is held.
func (w *Workers) prepare(m control.Prepare) {
	p := w.prepared[m.Job]
	// A repeated Prepare renews the preparation. If it now asks for colocation (Stays), the preparation starts over,
	// unless a standby attempt already runs.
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
		p.cancel() // it has no process of its own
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

// sendToPrepared passes a message to the process of a preparation, and reports whether that can receive it yet. w.mu is
// held.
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

// colocatedIn returns the job's preparation if it is in the process of p, where nil means this process. w.mu is held.
func (w *Workers) colocatedIn(job dataflow.JobID, p *worker) *worker {
	g := w.prepared[job]
	if g != nil && g.preparation.host == p && (p != nil || g.preparation.inProcess) {
		return g
	}
	return nil
}

// releaseShare releases the state budget of an attempt that has stopped in the process of p, where nil means this
// process. If a newer standby attempt still runs there, it gives that a share and returns true. w.mu is held.
func (w *Workers) releaseShare(to control.To, p *worker) bool {
	w.shares.remove(to)
	g := w.colocatedIn(to.Job, p)
	if g == nil || !g.preparation.isStandby || to.Attempt >= g.to.Attempt {
		return false
	}
	w.shares.add(g.preparation.Deploy)
	return true
}

// routeToStandby handles the messages for a standby attempt, and reports whether it has consumed m. w.mu is held.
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
			// A final snapshot (Cut) means that rows are about to arrive. With successors, rows already flow in other
			// processes, which this one must not displace.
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

// isUnclaimed reports whether p was prepared and is not yet the job's current worker.
func (w *Workers) isUnclaimed(p *worker) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return p.unclaimed
}

// handleVersion handles the first line of a worker, which shows that its process runs. If the worker is being prepared,
// it now gets the Prepare.
func (w *Workers) handleVersion(p *worker) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.prepared[p.job] == p {
		p.preparation.reachable = true
		p.out.Put(p.preparation.Prepare)
	}
}

// claim makes the process that was prepared for a Deploy the job's current worker, or discards a preparation that does
// not fit. w.mu is held.
func (w *Workers) claim(d control.Deploy) {
	p := w.prepared[d.Job]
	if p == nil || d.Attempt < p.to.Attempt {
		return
	}
	// The attempt is already in the process to which the job's messages go, so only the record is removed.
	if (p.preparation.inProcess || p.preparation.host != nil) && p.to == d.To && p.pack == d.Pack &&
		w.byJob[d.Job] == p.preparation.host {
		p.preparation.expiry.Stop()
		delete(w.prepared, d.Job)
		if p.preparation.host != nil {
			p.preparation.host.keptForStandby = false
		}
		return
	}
	// If the job still has a worker, the Deploy must go to that one, which ends the old attempt before it starts the
	// new one.
	if p.cmd == nil || w.byJob[d.Job] != nil || p.to != d.To || p.pack != d.Pack {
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

// discardPrepared ends a preparation that is not needed. p may be nil or no longer prepared. w.mu is held.
func (w *Workers) discardPrepared(p *worker) {
	if p != nil && w.prepared[p.job] == p {
		p.preparation.expiry.Stop()
		delete(w.prepared, p.job)
		p.closeInput()
		// A standby attempt in a shared process does not end with a process of its own, so it is cancelled.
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
