// Package deadletter reads the dead-letter queue of a job, and replays its records or marks them as done. The command
// weir errors and the REST API share it.
//
// Concurrency: one goroutine at a time may use a Queue. Of two replays that start from the same pending letters, the
// cluster accepts one. Durability: a replay is done when the job's sinks have committed its output and its marks.
//
// # Letters of SQL jobs that cannot be replayed
//
//   - Late records, changes of keyed rows, and rows that a step after a join or an aggregate has rejected.
//   - Records that a source with metadata columns or a key format has rejected.
//   - Records that a rebuild has accepted since, or whose step the query no longer has.
//   - Corrections that a rebuild would lose. A rebuild keeps only the corrections of JSON records from Kafka and files,
//     and none of computed columns.
//
// After a rebuild or a fresh start, an older letter is replayed into views only if its record was rejected again.
package deadletter

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/kafka"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/flow/flowjob"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/stream"
)

// A Cluster runs the job and knows where its queue is. The command reaches it over REST, and the job manager directly.
type Cluster interface {
	// Job returns a job by its id or name.
	Job(ctx context.Context, name string) (api.JobInfo, error)
	// Flow returns the text of the flow or the SQL job that a job runs, or nil for a Go job.
	Flow(ctx context.Context, job dataflow.JobID) ([]byte, error)
	// Kafka connects to the brokers of a named connection.
	Kafka(ctx context.Context, connection, topic string) (*kgo.Client, error)
	// Table opens the table that a sink names by path.
	Table(ctx context.Context, path string) (*deltalake.Table, error)
	// Erasures returns those of the lake, or nil if no project has identities.
	Erasures(ctx context.Context) (*erasure.Ledger, error)
	// RunFlow submits the text of a flow, and returns its job.
	RunFlow(ctx context.Context, text []byte, req api.JobRequest) (api.JobInfo, error)
	// Replay gives letters to a running Go job.
	Replay(ctx context.Context, job dataflow.JobID, req api.ReplayRequest) error
	// Checkpoint takes a checkpoint of a job.
	Checkpoint(ctx context.Context, job dataflow.JobID) error
	// During calls work, and may tell a waiting user what it is.
	During(what string, work func() error) error
	// Warn tells a waiting user of a failure after which the waiting continues.
	Warn(format string, args ...any)
}

// A Queue is the dead-letter queue of a flow, an SQL job or a Go job.
type Queue struct {
	// MaxBytes limits the size of the pending letters and of the marks that Read keeps; 0 means no limit.
	MaxBytes int
	// Pending has the letters that were neither replayed nor marked as done when Read was last called.
	Pending []flowjob.Refusal
	// RejectedAgain is how many records of the last Replay became dead letters again.
	RejectedAgain int

	cluster  Cluster
	flow     jobfile.Definition // nil for a Go job
	job      *api.JobInfo       // of a Go job, as it was before its queue was read
	pipeline string             // of the job, if that was named
	params   map[string]string
	own      map[string]string // the connections that the job has beside the cluster's
	marks    markState
}

// A markState is what Read has seen of earlier replays. It tells whether others were replayed since.
type markState struct {
	sum    string                // of the marks
	tables []*deltalake.Snapshot // from which they were read
}

// OfFlow returns the queue of a flow or an SQL job with some parameters. It reads nothing.
func OfFlow(c Cluster, f jobfile.Definition, params map[string]string) *Queue {
	return &Queue{cluster: c, flow: f, params: params}
}

// OfJob returns the queue of a job on the cluster. For a flow, params override the parameters that it runs with.
func OfJob(
	ctx context.Context, connectors *spec.Registry, c Cluster, name string, params map[string]string,
) (*Queue, error) {
	j, err := c.Job(ctx, name)
	if err != nil {
		return nil, err
	}
	if letterSink(&j) != nil {
		if len(params) > 0 {
			return nil, fmt.Errorf("%s is a Go job, whose replay uses the parameters that it runs with: leave out what follows --", j.Pipeline)
		}
		return &Queue{cluster: c, job: &j}, nil
	}
	text, err := c.Flow(ctx, j.ID)
	if err != nil {
		return nil, err
	}
	if text == nil {
		return nil, fmt.Errorf("job %s has no dead-letter queue: set the option DeadLetters on its operators and call stream.WriteDeadLetters, or skip a record with weir errors skip", j.Pipeline)
	}
	f, err := jobfile.Open(connectors, "the flow of job "+string(j.Pipeline), text)
	if err != nil {
		return nil, err
	}
	given := f.Given(j.Params)
	maps.Copy(given, params)
	return &Queue{cluster: c, flow: f, params: given, own: j.Settings, pipeline: string(j.Pipeline)}, nil
}

// letterSink returns the sink of stream.WriteDeadLetters, or nil.
func letterSink(j *api.JobInfo) *dataflow.Connector {
	for _, op := range j.Plan.Graph.Operators {
		if op.Kind == dataflow.KindSink && op.Type == dataflow.DeadLetters {
			return op.Connector
		}
	}
	return nil
}

// sink returns the sink that stores the dead letters.
func (q *Queue) sink() (stream.Sink, error) {
	if q.job == nil {
		return q.flow.Errors(q.params)
	}
	to := letterSink(q.job)
	if to.Own || to.Kind != delta.Kind && (to.Format != "json" || to.Kind != kafka.Kind && to.Kind != files.Kind) {
		return stream.Sink{}, fmt.Errorf("job %s writes its dead letters to a %s sink with the format %q, which weir errors cannot read: use a Delta table, or a Kafka topic or a folder with the format json", q.job.Pipeline, to.Kind, to.Format)
	}
	return stream.Sink{Kind: to.Kind, Options: to.Options}, nil
}

// letterBytes is about what a letter takes in memory beside its long texts.
const letterBytes = 256

// Read reads the whole queue and sets Pending.
func (q *Queue) Read(ctx context.Context) error {
	var letters []flowjob.Refusal
	var marks []string
	size := 0
	q.marks = markState{}
	err := q.readSinks(ctx, func(x flowjob.Refusal) error {
		if x.Reason == flowjob.PutBack || x.Reason == flowjob.Done {
			marks, size = append(marks, x.ID), size+letterBytes
		} else {
			letters, size = append(letters, x), size+letterBytes+len(x.Reason)+len(x.Record)+len(x.Stack)
		}
		if q.MaxBytes > 0 && size > q.MaxBytes {
			return fmt.Errorf("the dead-letter queue is larger than the limit of %d MiB: use weir errors, which has no limit", q.MaxBytes>>20)
		}
		return ctx.Err()
	})
	if err != nil {
		return err
	}
	slices.Sort(marks)
	q.Pending = slices.DeleteFunc(letters, func(x flowjob.Refusal) bool {
		_, marked := slices.BinarySearch(marks, x.ID)
		return marked
	})
	if from, _ := q.sink(); from.Kind == delta.Kind { // readSinks has reported an error
		sortWithinSplits(q.Pending)
	}
	sum := sha256.Sum256([]byte(strings.Join(marks, " ")))
	q.marks.sum = hex.EncodeToString(sum[:4])
	return nil
}

// sortWithinSplits orders the letters of each split by offset, because the files of a table have no order. Each split
// keeps its places in the list.
func sortWithinSplits(letters []flowjob.Refusal) {
	splitOf := func(x flowjob.Refusal) [2]string { return [2]string{x.Source, x.Split} }
	splits := map[[2]string][]flowjob.Refusal{}
	for _, x := range letters {
		splits[splitOf(x)] = append(splits[splitOf(x)], x)
	}
	for _, some := range splits {
		slices.SortStableFunc(some, func(a, b flowjob.Refusal) int { return cmp.Compare(a.Offset, b.Offset) })
	}
	for i, x := range letters {
		rest := splits[splitOf(x)]
		letters[i], splits[splitOf(x)] = rest[0], rest[1:]
	}
}

// Select returns a copy of the pending letters that match a filter. Letters that it names come in its order.
func (q *Queue) Select(f api.DeadLetterFilter) ([]flowjob.Refusal, error) {
	some := []flowjob.Refusal{}
	if len(f.IDs) == 0 {
		some = append(some, q.Pending...)
	} else {
		first, taken := map[string]int{}, map[string]bool{}
		for i, x := range slices.Backward(q.Pending) {
			first[x.ID] = i
		}
		for _, id := range f.IDs {
			i, ok := first[id]
			if !ok {
				return nil, api.Errorf(api.NotFound, "there is no pending dead letter %s: it may have been replayed or marked as done; weir errors list shows the pending ones", id)
			}
			if !taken[id] {
				some, taken[id] = append(some, q.Pending[i]), true
			}
		}
	}
	return slices.DeleteFunc(some, func(x flowjob.Refusal) bool {
		return f.Step != "" && x.Step != f.Step || f.Cause != "" && cause(x.Reason) != f.Cause
	}), nil
}

// Groups counts the pending letters by step and cause, largest group first.
func (q *Queue) Groups() []api.DeadLetterGroup {
	counts, groups := map[api.DeadLetterGroup]int{}, []api.DeadLetterGroup{}
	for _, x := range q.Pending {
		counts[api.DeadLetterGroup{Step: x.Step, Cause: cause(x.Reason)}]++
	}
	for g, n := range counts {
		g.Count = n
		groups = append(groups, g)
	}
	slices.SortFunc(groups, func(a, b api.DeadLetterGroup) int {
		return cmp.Or(b.Count-a.Count, cmp.Compare(a.Step, b.Step), cmp.Compare(a.Cause, b.Cause))
	})
	return groups
}

// values matches what differs between two records that fail in the same way.
var values = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|\B'[^']*'|-?\b\d+(?:\.\d+)?\b`)

// cause shortens a reason to what letters with the same fault have in common. Reasons are stored only as text.
func cause(reason string) string {
	return cmp.Or(fmt.Sprintf("%.200s", values.ReplaceAllString(firstLine(reason), "…")), "…")
}

func firstLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return line
}
