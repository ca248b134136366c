package openlineage

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/retry"
)

const (
	// Recent is for how long after its end a run is reported. It covers the time between two leaders.
	Recent = 10 * time.Minute

	maxWaiting  = 10_000 // events of one project
	maxTries    = 6      // of one event; the pauses between them double from one second
	postTimeout = 10 * time.Second
)

// Options configures a Reporter. All fields are required.
type Options struct {
	Settings map[string]string            // of the cluster, with secrets as references
	Reveal   func(string) (string, error) // returns the value of a URL that may be a reference to a secret
	Client   *http.Client
	Clock    clock.Clock
	Log      *slog.Logger
}

// A Reporter posts an event when a run starts, changes or ends. Each project has a queue and a goroutine of its own, so
// a slow receiver holds up nothing else. Its methods must be called by one goroutine at a time.
type Reporter struct {
	opts   Options
	runs   map[uuid.UUID]Run // as they were last observed
	queues map[string]chan notice

	ctx     context.Context
	cancel  func()
	posting sync.WaitGroup
}

// A notice is an event that waits. It shares the project's record, and is encoded only when it is posted.
type notice struct {
	run  Run
	kind EventType
	at   time.Time
}

// NewReporter returns a Reporter, which must be closed.
func NewReporter(o Options) *Reporter {
	r := &Reporter{opts: o, queues: map[string]chan notice{}}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	return r
}

// Close drops the events that wait.
func (r *Reporter) Close() {
	r.cancel()
	r.posting.Wait()
}

// Observe takes all current runs, and queues the events of what has changed since its last call. A run that is gone
// without an end was aborted. It does not block.
func (r *Reporter) Observe(runs []Run) {
	var news []notice
	now, before := r.opts.Clock.Now(), r.runs
	r.runs = make(map[uuid.UUID]Run, len(before))
	for _, run := range runs {
		id := run.id()
		last, known := before[id]
		if !known && run.End != "" && now.Sub(run.Ended) > Recent {
			continue
		}
		if r.runs[id] = run; !known {
			news = append(news, notice{run, Start, run.Began})
		}
		switch {
		case last.End != "":
		case run.End != "":
			news = append(news, notice{run, run.End, run.Ended})
		case known && run.Task == "" && last.Resource.Digest != "" && last.Resource.Digest != run.Resource.Digest:
			news = append(news, notice{run, Running, now})
		}
	}
	for id, run := range before {
		if _, there := r.runs[id]; !there && run.End == "" {
			news = append(news, notice{run, Abort, now})
		}
	}
	slices.SortStableFunc(news, func(a, b notice) int { return a.at.Compare(b.at) })
	dropped := map[string]int{}
	for _, n := range news {
		select {
		case r.queue(n.run.Project.Name) <- n:
		default:
			dropped[n.run.Project.Name]++
		}
	}
	for project, n := range dropped {
		r.opts.Log.Warn("OpenLineage events are dropped, because too many wait for their receiver", "project", project, "events", n)
	}
}

func (r *Reporter) queue(project string) chan<- notice {
	if q := r.queues[project]; q != nil {
		return q
	}
	q := make(chan notice, maxWaiting)
	r.queues[project] = q
	r.posting.Go(func() {
		for {
			select {
			case <-r.ctx.Done():
				return
			case n := <-q:
				if err := r.deliver(n); err != nil && r.ctx.Err() == nil {
					r.opts.Log.Warn("an OpenLineage event is dropped", "project", project, "name", n.run.name().Name, "event", n.kind, "err", err)
				}
			}
		}
	})
	return q
}

func (r *Reporter) deliver(n notice) error {
	address, err := r.opts.Reveal(n.run.Project.OpenLineage)
	if err != nil {
		return err
	}
	body, err := json.Marshal(n.run.event(n.kind, n.at, r.opts.Settings))
	if err != nil {
		return err
	}
	loop := retry.Policy{First: time.Second, Tries: maxTries}.Start(r.opts.Clock)
	for {
		transient, err := r.post(address, body)
		if !transient || loop.Last() {
			return err
		}
		if err := loop.Wait(r.ctx); err != nil {
			return err
		}
	}
}

// post sends an event once. Its error leaves out the address, which may have a token.
func (r *Reporter) post(address string, body []byte) (retry bool, err error) {
	ctx, cancel := context.WithTimeout(r.ctx, postTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, address, bytes.NewReader(body))
	if err != nil || req.URL.Scheme != "http" && req.URL.Scheme != "https" {
		return false, errors.New("openlineage in weir.yaml is not an http or https URL")
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := r.opts.Client.Do(req)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		err = failed.Err
	}
	if err != nil {
		return true, err
	}
	defer resp.Body.Close()
	if _, err := io.Copy(io.Discard, io.LimitReader(resp.Body, 1<<16)); resp.StatusCode < 300 && resp.Request.Method == http.MethodPost {
		return false, nil
	} else if err != nil {
		return true, err
	}
	retry = resp.StatusCode >= 500 || resp.StatusCode == http.StatusTooManyRequests || resp.StatusCode == http.StatusRequestTimeout
	return retry, fmt.Errorf("its receiver answered a %s request with %s", resp.Request.Method, resp.Status)
}
