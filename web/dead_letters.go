package web

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/urlstore"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/project/browse"
	"github.com/weirstream/weir/project/deadletter"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/taskmanager/pack"
)

func (s *server) deadLetterOperations() []operation {
	fails := []api.Code{api.InvalidSource, api.Conflict, api.Timeout}
	return []operation{
		// A cause may quote a record, so this is audited too.
		{name: "DeadLetterGroups", route: "POST /jobs/{id}/dead-letters/groups", role: token.Operator, verbatim: true,
			fails:   fails,
			handler: s.showsRows(plain(s.deadLetterGroups)),
			summary: "Count the pending dead letters of a job by step and cause"},
		{name: "DeadLetters", route: "POST /jobs/{id}/dead-letters/list", role: token.Operator, verbatim: true,
			fails:   fails,
			handler: s.showsRows(withOptionalBody(s.listDeadLetters)),
			summary: "List pending dead letters of a job"},
		{name: "ReplayDeadLetters", route: "POST /jobs/{id}/dead-letters/replay", role: token.Submitter, fails: fails,
			handler: s.showsRows(withBody(s.replayDeadLetters)),
			summary: "Replay pending dead letters, or one with an edited record"},
		{name: "MarkDeadLettersDone", route: "POST /jobs/{id}/dead-letters/done", role: token.Submitter, fails: fails, handler: withBody(s.markDeadLettersDone),
			summary: "Mark pending dead letters as done without replaying them"},
	}
}

const (
	maxQueueBytes = 128 << 20
	replayTimeout = 5 * time.Minute
)

// withQueue calls f with the dead-letter queue of the job that a request names, after reading it.
func (s *server) withQueue(r *http.Request, limit time.Duration, f func(context.Context, *deadletter.Queue) error) error {
	if err := s.queues.enter(maxQueues, "requests for dead letters"); err != nil {
		return err
	}
	defer s.queues.leave()
	return s.within(r, limit, func(ctx context.Context) error {
		job, err := s.job(r)
		if err != nil {
			return err
		}
		q, err := deadletter.OfJob(ctx, builtin.Connectors(), ownCluster{s, caller(r).Name, job.Settings}, r.PathValue("id"), nil)
		if err != nil {
			return err
		}
		q.MaxBytes = maxQueueBytes
		if err := q.Read(ctx); err != nil {
			return err
		}
		return f(ctx, q)
	})
}

// changingQueue is withQueue for an f that replays dead letters or marks them as done.
func (s *server) changingQueue(r *http.Request, f func(context.Context, *deadletter.Queue) error) error {
	return s.withQueue(r, replayTimeout, func(ctx context.Context, q *deadletter.Queue) error {
		if err := f(ctx, q); err != nil {
			return err
		}
		if job, err := s.job(r); err == nil { // else nothing shows its count
			s.letters.recount(ctx, s, job.Pipeline)
		}
		return nil
	})
}

func (s *server) deadLetterGroups(r *http.Request) (all api.DeadLetterGroups, err error) {
	err = s.withQueue(r, readTimeout, func(_ context.Context, q *deadletter.Queue) error {
		s.hideInReasons(q)
		groups := q.Groups()
		all = api.DeadLetterGroups{Pending: len(q.Pending), Groups: groups[:min(len(groups), maxPage)]}
		return nil
	})
	return all, err
}

// hideInReasons hides secrets, which the failure of a step may quote.
func (s *server) hideInReasons(q *deadletter.Queue) {
	for i := range q.Pending {
		q.Pending[i].Reason = s.cluster.Secrets().Hide(q.Pending[i].Reason)
	}
}

func (s *server) listDeadLetters(r *http.Request, req api.DeadLettersRequest) (page api.DeadLetters, err error) {
	if err := cmp.Or(inRange("limit", req.Limit, maxPage), inRange("offset", req.Offset, math.MaxInt)); err != nil {
		return page, err
	}
	err = s.withQueue(r, readTimeout, func(_ context.Context, q *deadletter.Queue) error {
		s.hideInReasons(q)
		some, err := q.Select(req.DeadLetterFilter)
		page = api.DeadLetters{Letters: []api.DeadLetter{}, Total: len(some)}
		size := 0
		for _, x := range some[min(req.Offset, len(some)):] {
			size += len(x.Record) + len(x.Reason) + len(x.Stack)
			if n := len(page.Letters); n == cmp.Or(req.Limit, defaultPage) || n > 0 && size > browse.MaxPageBytes {
				break
			}
			x.Split, x.Stack = s.cluster.Secrets().Hide(x.Split), s.cluster.Secrets().Hide(x.Stack)
			page.Letters = append(page.Letters, api.DeadLetter(x))
		}
		return err
	})
	note(r, "letters", strconv.Itoa(len(page.Letters)))
	return page, err
}

func (s *server) replayDeadLetters(r *http.Request, req api.ReplayDeadLettersRequest) (done api.DeadLetterOutcome, err error) {
	noteIDs(r, req.IDs)
	note(r, "step", fmt.Sprintf("%.200s", req.Step))
	if filtered := len(req.IDs) > 0 || req.Step != "" || req.Cause != ""; filtered == req.All {
		return done, api.Errorf(api.InvalidRequest, "say which dead letters to replay: either all, or a filter of ids, step and cause")
	}
	if req.Record != nil {
		if note(r, "edited", "true"); len(req.IDs) != 1 {
			return done, api.Errorf(api.InvalidRequest, "an edited record replaces that of one dead letter: give exactly one id")
		}
	}
	err = s.changingQueue(r, func(ctx context.Context, q *deadletter.Queue) error {
		s.hideInReasons(q) // as in the causes that the caller has seen
		some, err := q.Select(req.DeadLetterFilter)
		if err != nil {
			return err
		}
		if req.Record != nil && len(some) == 1 {
			if err := q.Edit(&some[0], *req.Record); err != nil {
				return err
			}
		}
		note(r, "letters", strconv.Itoa(len(some)))
		done, err = q.Replay(ctx, some, req.At, req.Apart)
		return err
	})
	return done, err
}

func (s *server) markDeadLettersDone(r *http.Request, req api.DoneRequest) (done api.DeadLetterOutcome, err error) {
	noteIDs(r, req.IDs)
	err = s.changingQueue(r, func(ctx context.Context, q *deadletter.Queue) (err error) {
		done, err = q.MarkDone(ctx, req.IDs)
		return err
	})
	return done, err
}

func noteIDs(r *http.Request, ids []string) {
	note(r, "ids", fmt.Sprintf("%.2000s", strings.Join(ids, " ")))
}

// ownCluster is the deadletter.Cluster of a request. The contexts that it gets name the caller, whose grants apply.
type ownCluster struct {
	s        *server
	by       string
	settings map[string]string // the job's own connections
}

func (c ownCluster) Job(_ context.Context, name string) (api.JobInfo, error) {
	return c.s.jobs.Job(name)
}

func (c ownCluster) Flow(ctx context.Context, job dataflow.JobID) ([]byte, error) {
	text, err := c.s.jobs.Records().Flow(ctx, string(job))
	return text, api.Wrap(api.Internal, err)
}

func (c ownCluster) Kafka(ctx context.Context, connection, topic string) (*kgo.Client, error) {
	if err := c.s.cluster.Access.MayUseTopic(ctx, topic, catalog.Select); err != nil {
		return nil, err
	}
	return c.s.cluster.ConnectKafka(ctx, control.MergeSettings(c.s.cluster.Settings(), c.settings), connection)
}

func (c ownCluster) Table(ctx context.Context, path string) (*deltalake.Table, error) {
	root, err := c.s.cluster.Lake()
	if err == nil {
		path, err = c.s.cluster.Secrets().Reveal(path)
	}
	if err == nil {
		err = c.s.cluster.Access.MayRead(ctx, path)
	}
	if err == nil {
		path, err = driver.Find(ctx, urlstore.Open, path, root)
	}
	if err != nil {
		return nil, err
	}
	store, err := urlstore.Open(ctx, path)
	if err != nil {
		return nil, err
	}
	return deltalake.Open(ctx, store, deltalake.TableOptions{})
}

func (c ownCluster) Erasures(ctx context.Context) (*erasure.Ledger, error) {
	return c.s.cluster.Erasures().Ledger(ctx)
}

func (c ownCluster) RunFlow(ctx context.Context, text []byte, req api.JobRequest) (j api.JobInfo, err error) {
	f, err := jobfile.Open(builtin.Connectors(), "replay.yaml", text)
	if err != nil {
		return j, err
	}
	dir, err := os.MkdirTemp("", "weir-*")
	if err != nil {
		return j, api.Wrap(api.Internal, err)
	}
	defer os.RemoveAll(dir)
	req.Pack = filepath.Join(dir, "replay"+pack.Suffix)
	req.Options.MaxRestarts = -1 // nobody watches a replay that keeps failing, and it would block the next one
	if err := jobfile.Pack(f, req.Pack, ""); err != nil {
		return j, err
	}
	id, err := c.s.cluster.Run(ctx, node.RunRequest(req))
	if err != nil {
		return j, err
	}
	return c.s.jobs.Job(string(id))
}

func (c ownCluster) Replay(ctx context.Context, job dataflow.JobID, req api.ReplayRequest) error {
	_, err := c.s.jobs.Records().Replay(ctx, string(job), req, c.by)
	return err
}

func (c ownCluster) Checkpoint(ctx context.Context, job dataflow.JobID) error {
	_, err := c.s.jobs.Checkpoint(ctx, job, false)
	return err
}

func (ownCluster) During(_ string, work func() error) error { return work() }

// Warn has nobody to tell. The job's failures are in its status and in the stream of changes.
func (ownCluster) Warn(string, ...any) {}
