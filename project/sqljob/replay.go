package sqljob

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/flow/flowjob"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// A replay is a job of its own, which has none of the state of the job whose dead letters it reads, and cannot write
// that job's views. It is therefore right only for records that reach nothing but sinks that append.
// letters.go has the replay into views.

// Errors returns the sink that gets the dead letters.
func (j *Job) Errors(map[string]string) (stream.Sink, error) {
	if j.plan.Errors.Action != plan.DeadLetter {
		return stream.Sink{}, fmt.Errorf("%s has no dead-letter queue: add SET 'errors' = 'files' and SET 'errors.path' = 'refused'", j.File)
	}
	ends, err := exec.EndpointsOf(j.running(), j.connectors)
	if err != nil {
		return stream.Sink{}, err
	}
	return ends.Queue.Stream(), nil
}

// Redirect refuses to let dead letters enter at another node than the one that rejected them.
func (j *Job) Redirect(map[string]string, []flowjob.Refusal, string) ([]flowjob.Refusal, []string, error) {
	return nil, nil, errors.New("--at is for flows: the records of an SQL job go back to the node that rejected them")
}

// Back returns those of some dead letters that can be replayed, and a sentence for each kind that cannot.
func (j *Job) Back(_ map[string]string, all []flowjob.Refusal, apart bool) (can []flowjob.Refusal, stay []string, err error) {
	if apart {
		return nil, nil, errors.New("--apart is for flows: without the state of the running job, an SQL job would write wrong rows")
	}
	by := map[string][]flowjob.Refusal{}
	for _, r := range all {
		by[r.Step] = append(by[r.Step], r)
	}
	for _, step := range slices.Sorted(maps.Keys(by)) {
		if why := j.LetterRoutes().obstacle(step); why != "" {
			stay = append(stay, StayPending(step, len(by[step]), why))
			continue
		}
		can = append(can, by[step]...)
	}
	return can, stay, nil
}

// StayPending returns the sentence for some letters of a step that cannot be replayed. why ends with the cure.
func StayPending(step string, count int, why string) string {
	const format = "records that %q rejected stay pending (%d), because %s, then use weir errors done"
	return fmt.Sprintf(format, step, count, why)
}

// entry returns the node at which the dead letters of a step are replayed, or nil. The node may be of another
// generation, because the job that is replayed into may have been compiled from its file.
func (route *LetterRoutes) entry(step string) *plan.Node {
	for _, name := range []string{step, optimize.BaseName(step)} {
		if i := slices.IndexFunc(route.running.Nodes, func(n *plan.Node) bool { return n.Name == name }); i >= 0 {
			return route.running.Nodes[i]
		}
	}
	return nil
}

// obstacle says why the dead letters of a step cannot be replayed and what to do instead, or returns "".
func (route *LetterRoutes) obstacle(step string) string {
	at := route.entry(step)
	switch {
	case strings.HasSuffix(step, exec.LinesSuffix) || strings.HasSuffix(step, exec.PollSuffix):
		return "they are lines of a file or addresses, and not rows: " + resend
	case at == nil:
		return "the job no longer has that node: " + resend
	case at.Name != step && change.IsScan(at):
		return "they were read a second time for a part of the job: name the job, and not its file, or " + resend
	}
	reached := change.FedBy(route.running, at)
	for _, o := range change.OutputsOf(route.running) {
		if o.View && slices.Contains(reached, o.Node) {
			return fmt.Sprintf("they would reach the view %s, which only the running job may write: replay them "+
				"when it runs and is not rebuilding, or %s", o.Table, resend)
		}
	}
	for _, n := range reached {
		switch {
		case !change.IsScan(n) && n.State().Keeps != "":
			return fmt.Sprintf("they would pass %q without the state of the running job: %s", n.Name, resend)
		case n.Mode != plan.Append:
			return oldChange
		}
	}
	for _, n := range change.Only(route.running, reached...).Nodes {
		if !change.IsScan(n) && n.State().Keeps != "" {
			return fmt.Sprintf("a replay would also run %q a second time: %s", n.Name, resend)
		}
	}
	return ""
}

// Again returns the text of a job that reads nothing but dead letters. Those whose reason is flowjob.Done only leave the
// list of pending ones.
func (j *Job) Again(all []flowjob.Refusal) ([]byte, error) {
	h, reached := j.header, map[*plan.Node]bool{}
	h.Replay = slices.Clone(all)
	for i, r := range h.Replay {
		if r.Reason == flowjob.Done {
			continue
		}
		at := j.LetterRoutes().entry(r.Step)
		if at == nil {
			return nil, fmt.Errorf("%s has no node %q", j.File, r.Step)
		}
		if h.Replay[i].Step = at.Name; !reached[at] {
			for _, n := range change.FedBy(j.running(), at) {
				reached[n] = true
			}
		}
	}
	replay, err := store(j.connectors, h, change.Only(j.running(), slices.Collect(maps.Keys(reached))...))
	if err != nil {
		return nil, err
	}
	return replay.Text(), nil
}
