package offload

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/control/remote"
	"github.com/weirstream/weir/internal/secret"
)

// A Router chooses the node for each query of a leader. All exported fields are required.
type Router struct {
	// Members returns the task managers of other processes that take work: they are neither drained nor sick.
	Members func() []remote.Member
	// Ask sends a message and waits for its answer, until the task manager is lost or ctx is done.
	Ask func(context.Context, remote.Member, func(control.To, int64) control.Message) (control.Diagnosis, bool)

	Lake    string // with references in place of secrets
	Secrets *secret.Store
	Log     *slog.Logger

	mu      sync.Mutex
	running map[string]int // the number of queries, by node
	turn    int            // lets equally busy nodes take turns
}

// errDeclined reports that a task manager has not started a query.
var errDeclined = errors.New("declined")

// Run runs a query, passes on its output, and returns when its process has ended.
func (r *Router) Run(ctx context.Context, c Call, stdout io.Writer) (Exit, error) {
	c.Lake = r.Lake
	if _, err := r.Secrets.RevealAll(c.Kafka); err != nil {
		c.Kafka = nil // without its secret, only a query of a topic fails
	}
	members := r.Members()
	lake, err := r.Secrets.Reveal(c.Lake)
	offloads := err == nil && lake != "" && len(members) > 0 && !c.OnlyHere
	folder := strings.TrimPrefix(lake, "file://")
	if offloads && !strings.Contains(folder, "://") {
		// Another machine may have a folder of its own at that path.
		marker, err := putMarker(folder)
		offloads = err == nil
		if offloads {
			defer os.Remove(marker)
			c.Marker = filepath.Base(marker)
		}
	}
	for offloads && len(members) > 0 && ctx.Err() == nil {
		m, done := r.takeLeastBusy(&members)
		exit, err := r.runOn(ctx, m, c, stdout)
		done()
		if !errors.Is(err, errDeclined) {
			return exit, err
		}
	}
	run, _, err := c.prepare(c.Here, r.Secrets)
	if err := cmp.Or(ctx.Err(), err); err != nil {
		return Exit{}, err
	}
	return run(ctx, stdout)
}

func putMarker(lake string) (path string, _ error) {
	if err := os.MkdirAll(lake, 0o755); err != nil {
		return "", err
	}
	f, err := os.CreateTemp(lake, ".weir-query-*")
	if err != nil {
		return "", err
	}
	return f.Name(), f.Close()
}

// takeLeastBusy removes one of the members with the fewest queries, and counts one more for it until done is called.
func (r *Router) takeLeastBusy(members *[]remote.Member) (m remote.Member, done func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.running == nil {
		r.running = map[string]int{}
	}
	r.turn = (r.turn + 1) % len(*members)
	all := slices.Concat((*members)[r.turn:], (*members)[:r.turn])
	slices.SortStableFunc(all, func(a, b remote.Member) int { return r.running[a.Name] - r.running[b.Name] })
	m, *members = all[0], all[1:]
	r.running[m.Name]++
	return m, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.running[m.Name]--
		if r.running[m.Name] == 0 {
			delete(r.running, m.Name)
		}
	}
}

// runOn is Run on one task manager.
func (r *Router) runOn(ctx context.Context, m remote.Member, c Call, stdout io.Writer) (exit Exit, _ error) {
	start, err := json.Marshal(c)
	if err != nil {
		return exit, api.Wrap(api.Internal, err)
	}
	// A canceled child still answers: with the reads for the audit log, or with its result if it has committed already.
	wait, giveUp := context.WithCancel(context.WithoutCancel(ctx))
	defer giveUp()
	var query atomic.Int64 // the id of the first message
	cancel := func() {
		sendOnly, stop := context.WithCancel(wait)
		stop()
		r.Ask(sendOnly, m, func(to control.To, id int64) control.Message {
			return control.Query{To: to, ID: id, Of: query.Load(), Cancel: true}
		})
	}
	defer cancel() // if the child has ended, the task manager ignores it
	defer context.AfterFunc(ctx, func() {
		cancel()
		clock.Wall().AfterFunc(2*grace, giveUp)
	})()
	for first := true; ; first = false {
		answer, answered := r.Ask(wait, m, func(to control.To, id int64) control.Message {
			query.CompareAndSwap(0, id)
			return control.Query{To: to, ID: id, Of: query.Load(), Start: start}
		})
		switch {
		case !answered:
			return exit, cmp.Or[error](ctx.Err(), api.Errorf(api.Internal, "task manager %s was lost while it ran the "+
				"query: run it again, but if it changes a table, first look whether it has done so", m.Name))
		case answer.Error != "" && first:
			r.Log.Info("a task manager cannot run a query", "name", m.Name, "reason", answer.Error)
			return exit, errDeclined
		case answer.Error != "":
			return exit, api.Errorf(api.Internal, "task manager %s: %s", m.Name, answer.Error)
		case answer.Exit != nil:
			return exit, api.Wrap(api.Internal, json.Unmarshal(answer.Exit, &exit))
		case first && ctx.Err() != nil: // the cancellation may have overtaken the start
			cancel()
		}
		start = nil
		if _, err := stdout.Write(answer.Output); err != nil {
			return exit, err
		}
	}
}
