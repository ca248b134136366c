package jobmanager

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/jobmanager/balance"
	"github.com/weirstream/weir/jobmanager/job"
)

// This file keeps the runtime status of one job in the leader's memory: metrics, checkpoint statistics, placement, and
// the reasons why the job is waiting. The job's driver writes it after each event, and requests read it under a lock,
// so they never wait for the driver. job_info.go combines it with the Raft state.
//
// The status is only for users and monitoring, and is not replicated. It outlives attempts and the job itself, but a
// new leader starts with an empty one.

// A statusView is the runtime status of one job since this job manager became the leader.
type statusView struct {
	mu            sync.Mutex
	reports       map[string]nodeReports // by node
	stats         []checkpoint.Stat
	aborted       abortCount
	idleAsOf      time.Time
	results       map[dataflow.OperatorID]string // of each sink's last commit
	bypassed      map[dataflow.OperatorID]int    // above 0 while a sink's rows go to a failover sink
	commitTrouble bool                           // trouble is about commits
	trouble       string                         // why checkpoints or commits are not succeeding
	restartDelay  string                         // until when the whole job waits to restart
	halted        string                         // a region failover, or a wait for nodes or for the journal
	notes         []string                       // the latest, such as those of restores
	copyProgress  string                         // of a savepoint that is being copied
	barrierHeld   histogram
	retired       map[dataflow.OperatorID]rowTotals
	placed        []job.Placement
	shares        []job.Share
	drainBlocker  string // why the job cannot leave a drained node

	standing job.Standing
	steady   bool
	load     balance.Meter

	monitor  conditionMonitor
	window   openWindow
	requests requestMeter
	scaling  model.Scaling
	stalled  dataflow.Epoch // the checkpoint that has stalled, or 0

	starting Start   // of the newest attempt that was deployed
	starts   []Start // of the last attempts that reached the phase running

	lastSampleID int64
	samples      map[int64]chan []string // the open requests of Sample, by id
}

// setPlacement records where the job runs, and retires the reports of the nodes that it has left.
func (v *statusView) setPlacement(p []job.Placement, stays string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.placed, v.drainBlocker = p, stays
	for node := range v.reports {
		if len(p) > 0 && !slices.ContainsFunc(p, func(p job.Placement) bool { return p.Node == node }) {
			v.retireReports(node)
		}
	}
}

func (v *statusView) setShares(all []job.Share, s job.Standing) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.shares, v.standing = all, s
}

func (v *statusView) placement() []job.Placement {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.placed
}

// resetAttempt is called when a new attempt starts, whose counters begin at zero.
func (v *statusView) resetAttempt() {
	v.mu.Lock()
	defer v.mu.Unlock()
	for node := range v.reports {
		v.retireReports(node)
	}
	v.trouble = ""
}

// markEnded is called when the driver exits. It keeps the counters, and clears all that describes current activity.
func (v *statusView) markEnded() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.trouble, v.halted, v.restartDelay, v.copyProgress, v.drainBlocker = "", "", "", "", ""
	v.placed, v.shares = nil, nil
	for node, r := range v.reports {
		for i := range r.now.Operators {
			o := &r.now.Operators[i]
			o.Busy, o.Held, o.HotKey, o.HotShare = 0, 0, "", 0
		}
		for i := range r.now.Edges {
			r.now.Edges[i].Held = 0
		}
		v.reports[node] = nodeReports{now: r.now}
	}
}

// handleMessage takes a node's message about the current attempt.
func (v *statusView) handleMessage(m control.Message, now time.Time) {
	switch m := m.(type) {
	case control.Report:
		v.mu.Lock()
		defer v.mu.Unlock()
		if v.reports == nil {
			v.reports = map[string]nodeReports{}
		}
		v.deliverSamples(m.Samples)
		m.Samples = nil
		v.load.Observe(m, now)
		last := v.reports[m.Node].now
		// The first report of an attempt that an earlier leader started has what that leader has already seen.
		if !last.At.IsZero() || v.starting.Attempt != 0 {
			v.window.add(m, last, now)
		}
		// The node was idle and did not have to report. Its last report was still true a second ago, so rates use that
		// time.
		if last.Next > 0 {
			last.At = m.At.Add(-time.Second)
		}
		v.reports[m.Node] = nodeReports{now: withStuckSubtasks(m, last), before: last, received: now}
	case control.Failed, control.Stopped:
		v.mu.Lock()
		defer v.mu.Unlock()
		if r, ok := v.reports[m.Target().Node]; ok {
			r.ended = true
			v.reports[m.Target().Node] = r
		}
	case control.Ready:
		for _, n := range m.Notes {
			v.addNote(fmt.Sprintf("attempt %d: %s", m.Attempt, n))
		}
	case control.Acked:
		v.barrierHeld.add(time.Duration(m.Part.HeldNanos))
	case control.Committed:
		v.mu.Lock()
		defer v.mu.Unlock()
		if v.results == nil {
			v.results, v.bypassed = map[dataflow.OperatorID]string{}, map[dataflow.OperatorID]int{}
		}
		v.results[m.Sink], v.bypassed[m.Sink] = m.Result, m.Bypassed
	}
}

// startsKept is how many starts of a job are remembered.
const startsKept = 20

// noteDeploy records when the deployment of an attempt began, if m is one.
func (v *statusView) noteDeploy(m control.Message, now time.Time) {
	d, ok := m.(control.Deploy)
	if !ok || d.Takes != nil { // with Takes, the attempt is already running
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.starting.Attempt != d.Attempt {
		v.starting = Start{Attempt: d.Attempt, Began: now}
	}
	if len(d.Parts) > 0 { // without parts nothing is restored, and the epoch only tells sinks where to continue
		v.starting.Restored = d.Restored
	}
}

// noteRunning records that the log has an attempt as running. An attempt of a former leader gets no Start.
func (v *statusView) noteRunning(attempt dataflow.Attempt, now time.Time) {
	v.mu.Lock()
	defer v.mu.Unlock()
	s := &v.starting
	if s.Attempt == attempt && s.Ran.IsZero() {
		s.Ran = now
		v.starts = append(v.starts[max(0, len(v.starts)-startsKept+1):], *s)
	}
}

// notesKept is how many notes of restores a job is shown with.
const notesKept = 20

func (v *statusView) addNote(text string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if !slices.Contains(v.notes, text) {
		v.notes = append(v.notes[max(0, len(v.notes)-notesKept+1):], text)
	}
}

// forgetNotes is called at an upgrade, so that the new version is shown only with its own notes and rejections.
func (v *statusView) forgetNotes() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.notes = nil
	for _, h := range v.monitor.operators {
		h.rejections, h.rejecting = rejections{}, onset{}
	}
}

func (v *statusView) setCopyProgress(text string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.copyProgress = text
}

// copyFromDriver copies the checkpoint statistics and the reasons for waiting from the job's state machine.
func (v *statusView) copyFromDriver(d *job.Driver, now time.Time) {
	s, trouble := d.Coordinator().Stats(), cmp.Or(d.Unrecorded(), d.Coordinator().Trouble(now))
	halted := cmp.Or(d.Mending(), d.Claiming())
	v.mu.Lock()
	defer v.mu.Unlock()
	v.aborted.addNew(s)
	v.noteSkippedCheckpoint(d.Coordinator().IdleAsOf().UTC(), now)
	v.stats, v.trouble, v.halted, v.restartDelay = s, trouble, halted, d.Resting()
	v.scaling, v.stalled, v.steady = d.Scaling(), d.Stalled(), d.Steady()
	v.commitTrouble = d.Unrecorded() == "" && d.Coordinator().CommitsInTrouble(now)
}

// describeBypassedSinks lists the sinks whose rows currently go to a failover sink. v.mu is held.
func (v *statusView) describeBypassedSinks() string {
	var all []string
	for _, sink := range slices.Sorted(maps.Keys(v.results)) {
		if v.bypassed[sink] > 0 {
			all = append(all, fmt.Sprintf("%s: %s", sink, v.results[sink]))
		}
	}
	return strings.Join(all, "; ")
}

// describeExternalWaits lists the operators whose external systems do not answer. v.mu is held.
func (v *statusView) describeExternalWaits() string {
	var all []string
	for _, r := range v.reports {
		for _, o := range r.now.Operators {
			if o.Outside != "" {
				all = append(all, fmt.Sprintf("%s: %s", o.Operator, o.Outside))
			}
		}
	}
	slices.Sort(all)
	return strings.Join(slices.Compact(all), "; ")
}

// nextRound returns model.Hints.NextRound. v.mu is held.
func (v *statusView) nextRound() map[dataflow.OperatorID]int64 {
	rows := map[dataflow.OperatorID]int64{}
	for _, r := range v.reports {
		for i := range r.now.Operators {
			o := &r.now.Operators[i]
			if o.Lag > 0 && r.now.AwaitsRound(o) {
				rows[o.Operator] = o.Lag
			}
		}
	}
	return rows
}
