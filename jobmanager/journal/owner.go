package journal

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// This file keeps one pipeline's journal in the checkpoint store in step with the Raft log. The journal is a sequence
// of full copies of the pipeline's state. It decides which cluster owns the pipeline, and it outlives a lost log.
//
// A leader must claim the journal before it changes the pipeline. It compares the newest entry with its log:
//
//	the log has all of it          claim: announce the writer in the log, and then write the next entry
//	newer, and this cluster's own  inherit: write the next generation, and then copy it to the log
//	another cluster's              refuse, or inherit if a user has asked for a takeover
//
// After that, Record writes an entry whenever the log has changed.
//
// Invariants:
//   - A journal has one writer. A new writer's first entry takes the sequence number that the previous writer would use
//     next, so that writer's put-if-absent fails.
//   - Once an Owner is superseded, Record fails until the journal has been acquired again. Sinks commit only after a
//     Record, so a former owner commits no further checkpoint.

// An Owner keeps the journal of one pipeline for a leader. If a method finds that another cluster owns the pipeline,
// its error is a *History, or fsm.ErrNotOwner if that cannot be read.
type Owner struct {
	name dataflow.Pipeline

	busy       *semaphore.Weighted // a lock that is held during store requests; a context can cancel the wait
	w          writer              // guarded by busy
	superseded bool                // another writer has taken over, so Record must fail; guarded by busy
	verifiedAt time.Time           // when the last Record succeeded; zero if it failed; guarded by busy
}

// Name returns the pipeline's name.
func (o *Owner) Name() dataflow.Pipeline { return o.name }

// logRecord returns the log's record of the pipeline. Its fields may be nil.
func (o *Owner) logRecord() (r Record) {
	o.w.c.opts.Look(func(m *fsm.Machine) { r = Record{m.Pipeline(o.name), m.Newest(o.name)} })
	return r
}

// A comparison says how the log relates to the store.
type comparison struct {
	newest  *entry         // nil: there is no journal
	highest dataflow.Epoch // the highest epoch in the store, if there is no journal
	ahead   *History       // what the store has, or nil if the log has all of it
}

func (o *Owner) compareWithStore(ctx context.Context) (s comparison, err error) {
	c := o.w.c
	if s.newest, err = c.readNewest(ctx, o.w.folder); err != nil {
		return s, err
	}
	if s.newest == nil {
		l, err := c.listEpochs(ctx, o.name)
		if err != nil {
			return s, err
		}
		s.highest = l.highest
		s.ahead, err = c.historyFromMarkers(ctx, l, o.logRecord())
		return s, err
	}
	p := o.logRecord().Pipeline
	if p != nil && o.w.logIsCurrent(p.Journal, s.newest) && !o.fencedOut(s.newest) {
		return s, nil
	}
	s.ahead, err = o.history(s.newest)
	return s, err
}

func (o *Owner) history(e *entry) (*History, error) {
	r, err := recordOf(e, o.name)
	if err != nil {
		return nil, err
	}
	p := o.logRecord().Pipeline
	own := e.authentic(o.w.c.key()) || p != nil && o.w.logIsCurrent(p.Journal, e)
	h := &History{Record: r, Cluster: e.Cluster, At: time.UnixMicro(e.At), Own: own, entry: e}
	if own && o.fencedOut(e) { // the takeover is under way, and this cluster must not undo it
		h.Cluster, h.Own = e.fence.Cluster, false
	}
	return h, nil
}

// fencedOut reports whether another cluster's fence has stopped the writer of the newest entry.
func (o *Owner) fencedOut(newest *entry) bool {
	return newest.reachedFence() && !newest.fence.authentic(o.w.c.key())
}

// History returns what the pipeline's journal has, or nil if there is no journal. It changes nothing.
func (o *Owner) History(ctx context.Context) (*History, error) {
	e, err := o.w.c.readNewest(ctx, o.w.folder)
	if e == nil {
		return nil, err
	}
	return o.history(e)
}

// Claim makes this leader the writer of the journal. It must precede the leader's commands for the
// pipeline. If the log is an older copy of the one that wrote the journal, Claim brings it up to date.
func (o *Owner) Claim(ctx context.Context) error {
	_, err := o.reconcile(ctx, true, refuseTakeover)
	return err
}

// Check is Claim for a pipeline that this leader might never change. It writes only to bring the log up to date, which
// it reports as inherited, or to start the journal of a pipeline that the log has.
func (o *Owner) Check(ctx context.Context) (inherited bool, err error) {
	return o.reconcile(ctx, false, refuseTakeover)
}

// TakeOver is Claim, and also takes a pipeline from another cluster, which then cannot commit any
// more. accept sees the history that is about to be taken. It may end the job, or refuse with an error.
func (o *Owner) TakeOver(ctx context.Context, accept func(*History) error) error {
	_, err := o.reconcile(ctx, true, accept)
	return err
}

// SkipEpochs makes the pipeline's next epoch higher than one that a sink already has. The pipeline has no live job.
func (o *Owner) SkipEpochs(ctx context.Context, highest dataflow.Epoch) error {
	if err := o.Claim(ctx); err != nil {
		return err
	}
	// Repeating the current claim changes nothing but the numbering. The next submission writes it to the journal.
	writers := o.logRecord().Pipeline.Journal.Writers
	if len(writers) == 0 {
		return errors.New("the pipeline has no journal yet: upgrade all job managers")
	}
	again := &fsm.Claim{Pipeline: o.name, Writer: writers[len(writers)-1], Highest: highest}
	return o.w.c.opts.Append(ctx, fsm.Command{Claim: again})
}

func refuseTakeover(h *History) error { return h }

// reconcile compares the log with the store. If the store is ahead, it inherits this cluster's own history, or that of
// another cluster if accept agrees. Otherwise it claims the journal. Without mustClaim, it leaves an existing one
// alone.
func (o *Owner) reconcile(
	ctx context.Context, mustClaim bool, accept func(*History) error,
) (inherited bool, err error) {
	if disabled() {
		return false, nil
	}
	if err := o.busy.Acquire(ctx, 1); err != nil {
		return false, err
	}
	defer o.busy.Release(1)
	if o.w.last != nil {
		if err := o.w.checkOwnership(ctx); !errors.Is(err, errSuperseded) {
			return false, err
		}
		o.superseded = true
	}
	return o.acquire(ctx, mustClaim, func(h *History) error {
		if h.Own {
			return nil
		}
		return accept(h)
	})
}

// acquire is reconcile for a leader that is not the journal's writer. It retries if another writer takes the next
// sequence number first. o.busy is held.
func (o *Owner) acquire(ctx context.Context, mustClaim bool, accept func(*History) error) (inherited bool, err error) {
	race := &claimRace{w: &o.w}
	for race.mayRetry() {
		s, err := o.compareWithStore(ctx)
		switch {
		case err != nil:
			return false, err
		case s.ahead != nil:
			if err = accept(s.ahead); err == nil {
				err = o.inherit(ctx, s.ahead, race)
			}
		case !mustClaim && (s.newest != nil || o.logRecord().Pipeline == nil):
			return false, nil
		default:
			err = o.claim(ctx, s)
		}
		if !errors.Is(err, objstore.ErrExists) {
			o.superseded = o.superseded && err != nil
			return s.ahead != nil && err == nil, err
		}
		race.recordLoss(s.newest)
	}
	return false, fmt.Errorf("another cluster keeps writing to the journal of pipeline %q: try again, or stop its job there first", o.name)
}

// claim becomes the writer of a journal whose content the log has. The log learns the writer's name first, so that the
// next leader recognizes the entry if this one dies.
func (o *Owner) claim(ctx context.Context, s comparison) error {
	c := o.w.c
	if err := c.Identify(ctx); err != nil {
		return err
	}
	e := o.w.firstEntry(s.newest, false)
	command := claimCommand(e, s.newest)
	command.Pipeline, command.Highest = o.name, s.highest
	if err := c.opts.Append(ctx, fsm.Command{Claim: command}); err != nil {
		return err
	}
	r := o.logRecord()
	if err := o.w.putFirst(ctx, e, r.Pipeline.Journal.Revision, r); err != nil {
		return err
	}
	o.w.last = e
	return nil
}

// inherit starts the next generation of a journal, and then copies its content to the log. If the leader
// dies in between, the next one finds an authentic entry that its log lacks, and inherits that.
func (o *Owner) inherit(ctx context.Context, h *History, race *claimRace) error {
	c := o.w.c
	if err := c.confirmLeadership(ctx); err != nil {
		return err
	}
	if err := race.placeFence(ctx, h.entry); err != nil {
		return err
	}
	l, err := c.listEpochs(ctx, o.name)
	if err != nil {
		return err
	}
	e := o.w.firstEntry(h.entry, true)
	e.Revision = h.Pipeline.Journal.Revision
	h.prepareForNewOwner(o.logRecord().Pipeline, l.highest)
	h.Pipeline.Journal = e.lineage()
	if err := o.w.putFirst(ctx, e, e.Revision, h.Record); err != nil {
		return err
	}
	inherit := &fsm.Inherit{Pipeline: *h.Pipeline, Job: h.Job, Note: h.originNote()}
	if err := c.opts.Append(ctx, fsm.Command{Inherit: inherit}); err != nil {
		return err
	}
	o.w.last = e
	return nil
}

// originNote says where an inherited job comes from, for its history.
func (h *History) originNote() string {
	if h.Own {
		return "from the checkpoint store, which knew more than the Raft log"
	}
	return "from cluster " + h.Cluster
}

// Record writes what the log has of the pipeline to the journal. If nothing has changed, it only
// checks that this cluster is still the owner.
func (o *Owner) Record(ctx context.Context) error {
	if disabled() {
		return nil
	}
	if err := o.busy.Acquire(ctx, 1); err != nil {
		return err
	}
	defer o.busy.Release(1)
	var err error
	switch r := o.logRecord(); {
	case o.superseded:
		err = errSuperseded
	case o.w.last == nil: // the job has been running since before all job managers supported journals
		_, err = o.acquire(ctx, true, refuseTakeover)
	case r.Pipeline.Journal.Revision == o.w.last.Revision:
		err = o.w.checkOwnership(ctx)
	default:
		err = o.w.append(ctx, r.Pipeline.Journal.Revision, r)
	}
	o.verifiedAt = time.Time{}
	if err == nil {
		o.verifiedAt = o.w.c.opts.Now()
	}
	if !errors.Is(err, errSuperseded) {
		return err
	}
	o.superseded = true
	if h, err := o.History(ctx); h != nil && err == nil {
		return fmt.Errorf("another cluster has taken over: %w", h)
	}
	return fmt.Errorf("another cluster has taken over pipeline %q: %w", o.name, fsm.ErrNotOwner)
}

// Tend does the periodic maintenance. It records changes that nothing waits for, such as a failure's reason, detects a
// takeover between checkpoints, and deletes old entries.
//
// To save requests, it does not look for a takeover within quiet of the last Record. It also leaves the changes of a
// running job to that job's next entry.
func (o *Owner) Tend(ctx context.Context, quiet time.Duration) error {
	if err := o.busy.Acquire(ctx, 1); err != nil {
		return err
	}
	r := o.logRecord()
	changed, due := o.w.last != nil && o.w.last.Revision != r.Pipeline.Journal.Revision, o.w.takeTrimPoint()
	stale := o.superseded || o.w.c.opts.Now().Sub(o.verifiedAt).Abs() >= quiet
	o.busy.Release(1)
	running := r.Live() && r.Job.Phase == fsm.Running
	if changed && !running || r.Live() && stale {
		if err := o.Record(ctx); err != nil {
			return err
		}
	}
	return o.w.c.trim(ctx, o.w.folder, due)
}
