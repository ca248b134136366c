// Package applies runs the applies of projects on the leader, with the rights of whoever has started them.
// docs/rfc/20270104-applies.md has the design, and docs/internals/format/project.md the stored objects.
//
// The project's newest record decides which apply runs: the one that it names. So any other record supersedes it.
//
// Concurrency: a Coordinator may be used from any goroutine.
//
// Durability: an apply is in the checkpoint store when Start returns, and the next leader continues it.
package applies

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/node/projects"
	"github.com/weirstream/weir/project/apply"
)

// Options configures a Coordinator. All fields are required.
type Options struct {
	Cluster    string // its id; clusters that share a checkpoint store run only their own applies
	Objects    objstore.Store
	Records    *projects.Store
	Leads      func() error // fails if another job manager may lead by now
	Connectors *spec.Registry
	Log        *slog.Logger
}

// An Actor is an apply as the sender of requests.
type Actor struct {
	ID   string
	From string                       // the address of its command
	Who  func() (token.Caller, error) // whoever has started it, as long as their credential is valid
}

// A Coordinator runs the applies of one term of a leader.
type Coordinator struct {
	opts    Options
	ctx     context.Context
	stop    context.CancelCauseFunc
	running sync.WaitGroup

	mu      sync.Mutex // guards all below; held while an apply starts
	tokens  *token.Keeper
	connect func(Actor) *api.Client
	resumed bool            // the applies of earlier leaders have been found
	runs    map[string]*run // by id, until a minute after their ends
}

// A run is an apply on this leader.
type run struct {
	project, by string
	revision    int64 // that of its record when it began here
	runner      *apply.Runner
	cancel      context.CancelCauseFunc
	done        chan struct{}
	result      api.ApplyProgress // once done is closed
}

// New returns a Coordinator that runs nothing before Serve.
func New(o Options) *Coordinator {
	c := &Coordinator{opts: o, runs: map[string]*run{}}
	c.ctx, c.stop = context.WithCancelCause(context.Background())
	return c
}

// Serve gives the coordinator the REST API, and continues the applies of earlier leaders in the background.
func (c *Coordinator) Serve(tokens *token.Keeper, connect func(Actor) *api.Client) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tokens, c.connect = tokens, connect
	c.running.Go(func() {
		for pause := time.Second; c.locked(c.ctx, func() error { return nil }) != nil; pause = min(2*pause, time.Minute) {
			if clock.Sleep(c.ctx, clock.Wall(), pause) != nil {
				return
			}
		}
	})
}

// Stop leaves the running applies to the next leader. It does not wait for their requests.
func (c *Coordinator) Stop() { c.stop(apply.ErrHandedOver) }

// Wait waits for those requests. It must follow Stop.
func (c *Coordinator) Wait() {
	c.mu.Lock() // a start that has not seen Stop ends first
	defer c.running.Wait()
	c.mu.Unlock()
}

// locked calls f with c.mu held, once the applies of earlier leaders run again.
func (c *Coordinator) locked(ctx context.Context, f func() error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ctx.Err() != nil {
		return api.Wrap(api.Unavailable, apply.ErrHandedOver)
	}
	if c.resumed {
		return f()
	}
	all, err := c.opts.Records.Newest(ctx)
	if err != nil {
		return err
	}
	for _, p := range all {
		if !p.IsBeingApplied() || c.runs[p.Apply] != nil {
			continue
		}
		err := c.resume(ctx, p)
		if errors.Is(err, api.Internal) || errors.Is(err, objstore.ErrNotFound) { // no leader can do better
			c.opts.Log.Warn("an apply cannot be continued: run it again", "project", p.Name, "err", err)
			err = c.release(ctx, p.Name, p.Apply)
		}
		if err != nil {
			return api.Wrap(api.Unavailable, err)
		}
	}
	c.resumed = true
	return f()
}

func (c *Coordinator) resume(ctx context.Context, p *api.Project) error {
	var stored storedPlan
	var journal storedJournal
	f := folder{c.opts.Objects, p.Name, p.Apply}
	if err := f.read(ctx, planName, &stored, &stored.Version); err != nil {
		return err
	}
	err := f.read(ctx, journalName, &journal, &journal.Version)
	if err != nil && !errors.Is(err, objstore.ErrNotFound) { // without one, no step has begun
		return err
	}
	return c.launch(p, &stored, journal.Journal)
}

var validID = regexp.MustCompile(`^[A-Za-z0-9]{16,64}$`)

// Start stores a request and begins its steps. credential and from are those of the caller. The packs of the request
// are paths of uploads.
func (c *Coordinator) Start(ctx context.Context, r api.ApplyRequest, credential, from string) error {
	if err := apply.Check(&r); err != nil {
		return api.Wrap(api.InvalidRequest, err)
	}
	if !validID.MatchString(r.ID) || !projects.IsName(r.Record.Name) {
		return api.Errorf(api.InvalidRequest, "an apply needs a project's name, and an id of 16 to 64 letters and digits")
	}
	ctx = context.WithoutCancel(ctx) // a client that leaves must not leave a record whose apply nobody runs
	f := folder{c.opts.Objects, r.Record.Name, r.ID}
	return c.locked(ctx, func() (err error) {
		if _, err := f.objects.Stat(ctx, f.key(journalName)); err == nil || c.runs[r.ID] != nil {
			return nil // only the response was lost
		}
		stored := storedPlan{Version: formatVersion}
		if r.Packs, err = f.writePacks(ctx, r.Packs); err != nil {
			return err
		}
		if stored.Plan, err = json.Marshal(plan{c.opts.Cluster, from, r}); err != nil {
			return err
		}
		if stored.Delegation, err = c.tokens.Delegate(credential, stored.digest()); err != nil {
			return api.Wrap(api.Unauthenticated, err)
		}
		if err := f.write(ctx, planName, stored); err != nil {
			return api.Wrap(api.Internal, err)
		}
		first, err := c.connect(c.actor(r.ID, from, &stored)).PutProject(ctx, r.Record)
		switch {
		case apply.IsLost(err):
			c.resumed = false // the record may have been stored, and the next request finds out
			return err
		case err != nil:
			return errors.Join(err, f.sweep(ctx))
		}
		return c.launch(&first, &stored, apply.Journal{})
	})
}

func (c *Coordinator) actor(id, from string, p *storedPlan) Actor {
	tokens, delegation, digest := c.tokens, p.Delegation, p.digest()
	return Actor{id, from, func() (token.Caller, error) { return tokens.Delegator(delegation, digest) }}
}

// launch runs the apply that a record names, once the earlier ones of its project have ended. c.mu is held.
func (c *Coordinator) launch(record *api.Project, stored *storedPlan, from apply.Journal) error {
	var p plan
	err := json.Unmarshal(stored.Plan, &p)
	unknown := func(e apply.Ended) bool { return e.Step < 0 || e.Step >= len(p.Request.Work) }
	switch {
	case err != nil, p.Request.ID != record.Apply, apply.Check(&p.Request) != nil,
		slices.ContainsFunc(from.Ended, unknown):
		return api.Errorf(api.Internal, "its plan or its journal in the checkpoint store is damaged")
	case p.Cluster != c.opts.Cluster:
		return nil
	}
	f, client := folder{c.opts.Objects, record.Name, record.Apply}, c.connect(c.actor(record.Apply, p.From, stored))
	r := &run{project: record.Name, by: record.By, revision: record.Revision, done: make(chan struct{})}
	r.runner = apply.New(&p.Request, *record, from, apply.Options{
		Client: client, Connectors: c.opts.Connectors,
		Upload: func(ctx context.Context, pack string) (string, error) {
			return f.upload(ctx, client, p.Request.Packs, pack)
		},
		Save: func(ctx context.Context, j apply.Journal) error {
			if err := c.opts.Leads(); err != nil {
				return err
			}
			return f.write(ctx, journalName, storedJournal{formatVersion, j})
		},
	})
	ctx, cancel := context.WithCancelCause(c.ctx)
	earlier := c.cancelRuns(record.Name, record.Revision, errSuperseded)
	r.cancel, c.runs[f.id] = cancel, r
	c.running.Go(func() {
		defer cancel(nil)
		for _, other := range earlier {
			<-other.done
		}
		c.finish(f, r, r.runner.Run(ctx))
	})
	return nil
}

// finish keeps the next leader from continuing an apply that has ended, and deletes what that would have needed.
func (c *Coordinator) finish(f folder, r *run, result api.ApplyProgress) {
	defer close(r.done)
	r.result = result
	if result.State == api.Interrupted && (c.ctx.Err() != nil || c.opts.Leads() != nil) {
		r.result.State = api.Applying
		return
	}
	if result.State == api.Interrupted {
		c.opts.Log.Warn("an apply has not finished", "project", f.project, "apply", f.id)
	}
	if err := errors.Join(c.release(c.ctx, f.project, f.id), f.sweep(c.ctx)); err != nil {
		c.opts.Log.Warn("the objects of an apply stay until the next one", "project", f.project, "err", err)
	}
	clock.Wall().AfterFunc(time.Minute, func() { // its errors may quote rows
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.runs, f.id)
	})
}

// release takes an unfinished apply off its project's record, which then reads as that of an interrupted command. It
// needs no rights, because those of the apply may have ended.
func (c *Coordinator) release(ctx context.Context, project, id string) error {
	all, err := c.opts.Records.Newest(ctx)
	if err != nil || all[project] == nil || !all[project].IsBeingApplied() || all[project].Apply != id {
		return err
	}
	next := *all[project]
	next.Apply = ""
	_, err = c.opts.Records.Put(ctx, next)
	return err
}

var errSuperseded = errors.New("a newer apply has superseded this one")

// cancelRuns cancels the applies of a project that began before a revision, and returns them. c.mu is held.
func (c *Coordinator) cancelRuns(project string, before int64, cause error) (all []*run) {
	for _, r := range c.runs {
		if r.project == project && r.revision < before {
			r.cancel(cause)
			all = append(all, r)
		}
	}
	return all
}

// Supersede ends the apply of a project, after somebody else has stored a record. It waits for its requests.
func (c *Coordinator) Supersede(ctx context.Context, p *api.Project) (err error) {
	c.mu.Lock()
	ended := c.cancelRuns(p.Name, p.Revision, errSuperseded)
	c.mu.Unlock()
	for _, r := range ended {
		_, err = r.await(ctx)
	}
	return err
}

func (r *run) await(ctx context.Context) (api.ApplyProgress, error) {
	select {
	case <-r.done:
		return r.result, nil
	case <-ctx.Done():
		return api.ApplyProgress{}, ctx.Err()
	}
}

// Cancel ends the running apply of a project, and waits for its requests. by names the caller.
func (c *Coordinator) Cancel(ctx context.Context, project, by string) (p api.ApplyProgress, err error) {
	var r *run
	err = c.locked(ctx, func() error {
		all, err := c.opts.Records.Newest(ctx)
		if err != nil {
			return err
		}
		if all[project] != nil && all[project].IsBeingApplied() {
			r = c.runs[all[project].Apply]
		}
		if r == nil {
			return api.Errorf(api.NotFound, "the cluster is running no apply of the project %.80q", project)
		}
		r.cancel(errors.New(by + " has cancelled or superseded the apply"))
		return nil
	})
	if err == nil {
		p, err = r.await(ctx)
	}
	if err == nil && p.State == api.Applying {
		err = api.Wrap(api.Unavailable, apply.ErrHandedOver)
	}
	return api.ApplyProgress{State: p.State, Paused: p.Paused}, err // the rest may quote rows
}

// Progress describes an apply to whoever has started it. Its errors and notes may quote rows.
func (c *Coordinator) Progress(ctx context.Context, project, id, by string) (p api.ApplyProgress, err error) {
	var r *run
	err = c.locked(ctx, func() error {
		r = c.runs[id]
		return nil
	})
	switch {
	case err != nil:
		return p, err
	case r == nil || r.project != project:
		return c.stored(ctx, folder{c.opts.Objects, project, id})
	case r.by != by:
		return p, api.Errorf(api.Forbidden, "%s has started this apply: the project's deployments show it to others", r.by)
	}
	select {
	case <-r.done:
		return r.result, nil
	default:
		return r.runner.Progress(), nil
	}
}

// stored describes an apply that has ended under an earlier leader, or long ago.
func (c *Coordinator) stored(ctx context.Context, f folder) (p api.ApplyProgress, err error) {
	var journal storedJournal
	all, err := c.opts.Records.Newest(ctx)
	if err != nil {
		return p, err
	}
	err = objstore.ErrNotFound
	if all[f.project] != nil && validID.MatchString(f.id) {
		err = f.read(ctx, journalName, &journal, &journal.Version)
	}
	if errors.Is(err, objstore.ErrNotFound) {
		return p, api.Errorf(api.NotFound, "the project %.80q has no apply %.80q: run the command again", f.project, f.id)
	}
	p = api.ApplyProgress{State: all[f.project].State, Ended: journal.Results()}
	if all[f.project].Apply != f.id || p.State == api.Applying {
		p.State, p.Error = api.Interrupted, "the cluster no longer runs this apply, and weir status --history shows its end"
	}
	return p, err
}
