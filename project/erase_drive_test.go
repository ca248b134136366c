package project_test

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/project/erase"
	"github.com/weirstream/weir/sql/identity"
)

// A fakeCluster is also its lake. It fails the test if a job runs on state that does not fit its view.
type fakeCluster struct {
	deltalake.Store
	t     *testing.T
	saves int    // until one fails
	fails string // the call that fails
	calls []string
	held  map[string]bool
}

func now() time.Time { return time.Unix(1e9, 0) }

func newFakeCluster(t *testing.T) *fakeCluster {
	c := &fakeCluster{Store: deltalake.NewMemoryStore(now), t: t, held: map[string]bool{}}
	plan := planOf(t, fakeFacts{"t": identity.Direct, "v": identity.Direct}, "topic:a t v")
	if _, err := erasure.Begin(t.Context(), c.Store, plan, map[string][]string{"person": {"ann"}}); err != nil {
		t.Fatal(err)
	}
	return c
}

func (c *fakeCluster) PutIfAbsent(ctx context.Context, path string, data []byte) error {
	if c.saves--; c.saves == 0 {
		return errors.New("killed")
	}
	return c.Store.PutIfAbsent(ctx, path, data)
}

func (c *fakeCluster) call(name string) error {
	if name == c.fails {
		return errors.New("bad row 'ann'")
	}
	c.calls = slices.Compact(append(c.calls, name))
	return nil
}

func (c *fakeCluster) Do(_ context.Context, s *api.ErasureStep) error {
	if s.Action == model.EraseRows && s.Job != "" && !c.held[s.Job] {
		c.t.Errorf("%s is edited while its job runs", s.Dataset)
	}
	return c.call(string(s.Action) + " " + cmp.Or(s.Dataset, "job "+s.Job))
}

func (c *fakeCluster) Search(context.Context) error { return nil }

func (c *fakeCluster) CatchUp(_ context.Context, s *api.ErasureStep) error {
	return c.call("read " + s.Job)
}

func (c *fakeCluster) Hold(_ context.Context, s *api.ErasureStep) error {
	if c.held[s.Job] {
		s.Epoch = 1
		return nil
	}
	c.held[s.Job], s.Epoch = true, 1
	return c.call("hold " + s.Job)
}

func (c *fakeCluster) Resume(_ context.Context, s *api.ErasureStep) error {
	err := c.call("resume " + s.Job)
	c.held[s.Job] = err != nil
	return err
}

func (c *fakeCluster) Resumed(_ context.Context, s *api.ErasureStep) (bool, error) {
	return slices.Contains(c.calls, "resume "+s.Job), nil
}

func (c *fakeCluster) Release(job string) {
	if c.held[job] && slices.Contains(c.calls, "delete "+job) {
		c.t.Errorf("%s runs on its old state", job)
	}
	c.held[job] = false
}

func (*fakeCluster) Live(string) bool { return true }

// lead does what a new leader does.
func (c *fakeCluster) lead() (*erasure.Record, error) {
	l, err := erasure.Load(c.t.Context(), c)
	if err != nil {
		c.t.Fatal(err)
	}
	r := l.Records[0]
	for _, s := range r.Steps {
		if s.Action == model.EraseState && !erase.Holds(s) {
			c.Release(s.Job)
		}
	}
	d := erase.Driver{Cluster: c, Lake: c, Record: r, People: l.People(r), Now: now,
		Hide: func(err error) error { return err }}
	return r, d.Run(c.t.Context())
}

func TestErasureSurvivesAKillAtEachSave(t *testing.T) {
	const want = "filter topic:a, read t, hold t, resume t, delete t, read v, hold v, delete v, resume v, " +
		"checkpoints job t, checkpoints job v, history t, history v, texts history:statements, texts history:logs"
	for n, killed := 1, true; killed; n++ {
		c := newFakeCluster(t)
		c.saves = n
		r, err := c.lead()
		if killed = err != nil; killed {
			r, err = c.lead()
		}
		if got := strings.Join(c.calls, ", "); err != nil || r.Finished.IsZero() || got != want {
			t.Fatalf("after a kill at save %d: %v\n got %s\nwant %s", n, err, got, want)
		}
	}
}

// A failure keeps the history that a job needs, and leaves the job suspended only once its view may have changed.
func TestBlockedErasureResumes(t *testing.T) {
	for call, held := range map[string]bool{"read v": false, "hold v": false, "delete v": true, "resume v": true} {
		c := newFakeCluster(t)
		c.fails = call
		r, err := c.lead()
		if (err != nil) != held || erase.Active(r) != held || c.held["v"] != held || !r.Finished.IsZero() {
			t.Errorf("%s: got %v, and held = %v", call, err, c.held)
		}
		if slices.Contains(c.calls, "history t") || !strings.Contains(r.Error, "bad row [erased]") {
			t.Errorf("%s: the error is %q after %v", call, r.Error, c.calls)
		}
		c.fails = ""
		if r, err = c.lead(); err != nil || r.Error != "" || !slices.Contains(c.calls, "history v") {
			t.Errorf("%s: resumed with %v and %q after %v", call, err, r.Error, c.calls)
		}
	}
}
