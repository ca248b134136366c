package deadletter

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/flow/flowjob"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// Replay replays those of some pending letters that can be, waits for the commit, and reads the queue again. For a
// flow, at names another step to enter at, and apart lets the records pass stateful steps.
func (q *Queue) Replay(ctx context.Context, some []flowjob.Refusal, at string, apart bool) (api.DeadLetterOutcome, error) {
	before := map[string]bool{}
	for _, letter := range q.Pending {
		before[letter.ID] = true
	}
	some, stay, err := q.replay(ctx, some, at, apart)
	switch {
	case err != nil:
	case len(some) > 0:
		err = q.refresh(ctx) // some may have been rejected again
	case len(stay) > 0:
		err = errors.New(strings.Join(stay, "\n"))
	}
	done := api.DeadLetterOutcome{Count: len(some), Pending: len(q.Pending), Stay: stay}
	q.RejectedAgain, done.Rejected = q.rejectedAgain(some, before)
	return done, err
}

// replay returns the letters that it has replayed, and a sentence for each kind that stays pending.
func (q *Queue) replay(
	ctx context.Context, some []flowjob.Refusal, at string, apart bool,
) (sent []flowjob.Refusal, stay []string, err error) {
	if at == "" && !apart {
		marks := q.marks // the other letters were chosen with these
		if sent, some, stay, err = q.replayIntoViews(ctx, some); err != nil {
			return nil, nil, err
		}
		q.marks = marks
	}
	some, more, err := q.replayable(some, at, apart)
	if err == nil && len(some) > 0 {
		err = q.send(ctx, some)
	}
	return append(sent, some...), append(stay, more...), err
}

// rejectedAgain counts the replayed letters whose origin or record a new letter has, and returns the first reason.
func (q *Queue) rejectedAgain(replayed []flowjob.Refusal, old map[string]bool) (n int, reason string) {
	type origin struct {
		split  string
		offset int64
	}
	records, origins := map[string]int{}, map[origin]int{}
	for _, letter := range replayed {
		records[letter.Record]++
		if letter.Split != "" {
			origins[origin{letter.Split, letter.Offset}]++
		}
	}
	for _, letter := range q.Pending {
		from := origin{letter.Split, letter.Offset}
		if !old[letter.ID] && (records[letter.Record] > 0 || origins[from] > 0) {
			records[letter.Record]--
			origins[from]--
			n, reason = n+1, cmp.Or(reason, letter.Reason)
		}
	}
	return min(n, len(replayed)), reason
}

// Edit replaces the record of a letter that Select has returned, for Replay. The queue keeps the original.
func (q *Queue) Edit(letter *flowjob.Refusal, record string) error {
	if q.job != nil && !json.Valid([]byte(record)) {
		return api.Errorf(api.InvalidRequest, "the edited record is not JSON, which the records of a Go job are")
	}
	letter.Record = record
	return nil
}

// MarkDone marks pending letters as done, and waits for the commit. Read the queue again before the next change.
func (q *Queue) MarkDone(ctx context.Context, ids []string) (api.DeadLetterOutcome, error) {
	if len(ids) == 0 {
		return api.DeadLetterOutcome{}, api.Errorf(api.InvalidRequest, "name the dead letters to mark as done: weir errors list shows their IDs")
	}
	some, err := q.Select(api.DeadLetterFilter{IDs: ids})
	if err != nil {
		return api.DeadLetterOutcome{}, err
	}
	for i := range some {
		some[i].Reason = flowjob.Done
	}
	return api.DeadLetterOutcome{Count: len(some), Pending: len(q.Pending) - len(some)}, q.send(ctx, some)
}

// refresh is Read after a replay, which has changed the replay number of a Go job.
func (q *Queue) refresh(ctx context.Context) (err error) {
	if q.job != nil {
		if *q.job, err = q.cluster.Job(ctx, string(q.job.ID)); err != nil {
			return err
		}
	}
	return q.Read(ctx)
}

// replayable returns those of some letters that can be replayed, and a sentence for each kind that stays pending.
func (q *Queue) replayable(some []flowjob.Refusal, at string, apart bool) (can []flowjob.Refusal, stay []string, err error) {
	if q.job != nil {
		if at != "" || apart {
			return nil, nil, errors.New("--at and --apart are for flows: the records of a Go job go back to the operator that failed, with its state")
		}
		can, stay = replayableIn(q.job, some)
		return can, stay, nil
	}
	var misplaced []string
	if at != "" {
		if some, misplaced, err = q.flow.Redirect(q.params, some, at); err != nil {
			return nil, nil, err
		}
	}
	can, stay, err = q.flow.Back(q.params, some, apart)
	return can, append(misplaced, stay...), err
}

// replayableIn returns those of some letters that a Go job can take back, and a sentence for each kind that stays.
func replayableIn(j *jobmanager.Info, some []flowjob.Refusal) (can []flowjob.Refusal, stay []string) {
	left := map[[2]string]int{} // by operator and reason
	for _, x := range some {
		switch {
		case !j.Plan.Graph.HasDeadLetters(dataflow.OperatorID(x.Step)):
			left[[2]string{x.Step, "the job no longer has an operator of that name with the option DeadLetters"}]++
		case x.Input == nil:
			left[[2]string{x.Step, "they are timers, or rows that JSON cannot represent exactly"}]++
		case len(x.Record) > jobmanager.MaxReplayBytes:
			left[[2]string{x.Step, fmt.Sprintf("each is larger than %d bytes", jobmanager.MaxReplayBytes)}]++
		default:
			can = append(can, x)
		}
	}
	for why, n := range left {
		stay = append(stay, fmt.Sprintf("dead letters of %q stay pending (%d), because %s: deal with them yourself, then use weir errors done", why[0], n, why[1]))
	}
	slices.Sort(stay)
	return can, stay
}

// send runs the flow or the Go job on letters until they are through.
func (q *Queue) send(ctx context.Context, some []flowjob.Refusal) error {
	if q.job != nil {
		return replayInJob(ctx, q.cluster, q.job, some)
	}
	text, err := q.flow.Again(some)
	if err != nil {
		return err
	}
	// Of two replays that follow the same marks, only one gets the name.
	name := q.replayName(ctx)
	j, err := q.cluster.RunFlow(ctx, text, api.JobRequest{Name: name, Params: q.params, Settings: q.own, Parallelism: 1})
	if err != nil {
		return err
	}
	if j.Resumed != nil {
		return api.Errorf(api.Conflict, "another replay ran in the meantime: try again")
	}
	return q.cluster.During(fmt.Sprintf("processing %d dead letters as job %s", len(some), j.ID), func() error { return awaitEnd(ctx, q.cluster, string(j.ID)) })
}

// replayName returns the name of the next replay. An erasure or a rebuild deletes marks, so their checksum alone may be
// that of an earlier replay. Only a table is rebuilt, and it keeps the transactions of those replays.
func (q *Queue) replayName(ctx context.Context) string {
	sum := q.marks.sum
	ledger, _ := q.cluster.Erasures(ctx) // a user need not have the lake's keys, and a name that is taken is refused
	if n := ledger.QueuesErased(); n > 0 {
		sum = fmt.Sprintf("%.4x", sha256.Sum256(fmt.Append(nil, sum, n)))
	}
	for ; ; sum = fmt.Sprintf("%.4x", sha256.Sum256([]byte(sum))) {
		name := api.ReplayName(q.flow.Pipeline(), sum)
		hasWritten := func(s *deltalake.Snapshot) bool {
			_, ok := s.TxnVersion(name + "/" + model.QueueSink)
			return ok
		}
		if !slices.ContainsFunc(q.marks.tables, hasWritten) {
			return name
		}
	}
}

// awaitEnd waits until a job is finished.
func awaitEnd(ctx context.Context, c Cluster, id string) error {
	for said := ""; ; {
		j, err := c.Job(ctx, id)
		if err != nil {
			return err
		}
		if j.Reason != "" && j.Reason != said && !j.Phase.Terminal() {
			said = j.Reason
			c.Warn("job %s failed and is restarting (weir cancel %s ends it): %s", id, id, firstLine(said))
		}
		switch j.Phase {
		case fsm.Finished:
			return nil
		case fsm.Failed, fsm.Canceled:
			return fmt.Errorf("%s is %s: %s: the dead letters that it did not replay are still pending", id, j.Phase, j.Reason)
		}
		if err := clock.Sleep(ctx, clock.Wall(), 50*time.Millisecond); err != nil {
			return err
		}
	}
}

func letterOf(x flowjob.Refusal) (dataflow.Letter, error) {
	l := dataflow.Letter{ID: x.ID, Operator: dataflow.OperatorID(x.Step), Time: x.Time.UnixMicro(), Done: x.Reason == flowjob.Done}
	if l.Done {
		return l, nil
	}
	l.Input, l.Record = int(*x.Input), x.Record
	for ; x.Change != "" && l.Change.String() != x.Change; l.Change++ {
		if l.Change == dataflow.Delete {
			return l, fmt.Errorf("dead letter %s has the unknown change %q", x.ID, x.Change)
		}
	}
	return l, nil
}

// replayInJob sends letters back into a running Go job.
func replayInJob(ctx context.Context, c Cluster, j *jobmanager.Info, some []flowjob.Refusal) error {
	var parts []api.ReplayRequest
	for _, x := range some {
		l, err := letterOf(x)
		if err != nil {
			return err
		}
		parts = append(parts, api.ReplayRequest{Letters: []dataflow.Letter{l}})
	}
	return sendParts(ctx, c, j, parts)
}

// sendParts sends letters into a running job in the order of their event times, in as many replays as the limits
// require, and waits for the commit of each. The letters of one part stay together.
func sendParts(ctx context.Context, c Cluster, j *jobmanager.Info, parts []api.ReplayRequest) error {
	if len(parts) == 0 {
		return nil
	}
	// In both cases the queue may still get marks that were not read.
	if j.Replay.Pending {
		return api.Errorf(api.Conflict, "the previous replay of %s is not committed yet: wait for the job's next checkpoint, or cancel it with weir errors replay %[1]s --cancel", j.Pipeline)
	}
	if j.Phase != fsm.Running {
		return api.Errorf(api.Conflict, "job %s is %s: the dead letters of a Go job or a view go back into the job while it runs", j.ID, j.Phase)
	}
	slices.SortStableFunc(parts, func(a, b api.ReplayRequest) int {
		return cmp.Compare(a.Letters[0].Time, b.Letters[0].Time)
	})
	for follows := j.Replay.Number; len(parts) > 0; follows++ {
		req, bytes := jobmanager.ReplayRequest{Follows: follows}, 0
		for ; len(parts) > 0; parts = parts[1:] {
			more := parts[0].Letters
			bytes += len(more) * len(more[0].Record)
			full := bytes > jobmanager.MaxReplayBytes || len(req.Letters)+len(more) > jobmanager.MaxReplayLetters
			if full && req.Letters != nil {
				break
			}
			req.Letters, req.Overrides = append(req.Letters, more...), append(req.Overrides, parts[0].Overrides...)
		}
		err := c.During(fmt.Sprintf("processing %d dead letters in job %s", len(req.Letters), j.ID), func() error {
			if err := c.Replay(ctx, j.ID, req); err != nil {
				return err
			}
			return awaitReplay(ctx, c, j.ID, follows+1)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// awaitReplay waits until the output of a replay is committed. It asks for a checkpoint, which may otherwise be
// far away.
func awaitReplay(ctx context.Context, c Cluster, id dataflow.JobID, number int) error {
	said, taken := "", false
	for {
		j, err := c.Job(ctx, string(id))
		if err != nil {
			return err
		}
		switch {
		case j.Phase == fsm.Failed || j.Phase == fsm.Canceled:
			return fmt.Errorf("%s is %s: %s: the dead letters that it did not replay are still pending", id, j.Phase, firstLine(j.Reason))
		case j.Replay.Number == number+1 && j.Replay.Letters == 0:
			return errors.New("the replay was canceled, and its dead letters are still pending")
		case j.Replay.Number > number || !j.Replay.Pending:
			return nil
		case j.Phase == fsm.Running && !taken:
			taken = c.Checkpoint(ctx, id) == nil // a failure shows in the job
		}
		if n := len(j.Failures); n > 0 && j.Failures[n-1].Last.After(j.Replay.At) && firstLine(j.Failures[n-1].Reason) != said {
			said = firstLine(j.Failures[n-1].Reason)
			c.Warn("job %s failed and is restarting (weir errors replay %[1]s --cancel withdraws the replay): %s", id, said)
		}
		if err := clock.Sleep(ctx, clock.Wall(), 50*time.Millisecond); err != nil {
			return err
		}
	}
}
