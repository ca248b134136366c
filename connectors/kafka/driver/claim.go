package driver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirstream/weir/connectors/internal/owner"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// This file keeps two pipelines from using the same transactional ids, as a job in production and in staging would.
// They would fence each other, and both write every row.
//
// Invariant: a writer initializes no id before it has found that their prefix is its pipeline's, or free.
//
// The claim is the metadata of an offset of the consumer group PREFIX/owner, because that needs no further ACL and no
// topic. Subtask 0 raises the offset as a heartbeat, which also keeps it from expiring, and marks it as released when
// it closes. A job from a savepoint or a backup continues its owner's output, so it takes over a claim whose heartbeat
// has stopped. Liveness is observed and not computed from times, so the clocks of the clusters need not agree.

const (
	claimBeat    = 10 * time.Second
	claimSilence = 5 * claimBeat / 2 // after which an owner that has not released its claim counts as gone
)

// A claimRecord is what the group stores.
type claimRecord struct {
	owner.Owner
	Released bool `json:"released,omitempty"`

	beat int64 // the offset
}

// A claim is that of one writer.
type claim struct {
	cfg   *sinkConfig
	me    owner.Owner
	admin *kadm.Client
	clock clock.Clock
	beat  int64 // the highest that was seen
}

func (c *claim) group() string { return c.cfg.prefix + "/owner" }

// read returns the newest record. That may be under another topic, because the ids do not depend on it.
func (c *claim) read(ctx context.Context) (newest claimRecord, err error) {
	offsets, err := c.admin.FetchOffsets(ctx, c.group())
	if err == nil {
		err = offsets.Error()
	}
	if errors.Is(err, kerr.GroupIDNotFound) {
		return newest, nil
	}
	offsets.Each(func(o kadm.OffsetResponse) {
		r := claimRecord{beat: o.At}
		if json.Unmarshal([]byte(o.Metadata), &r) == nil && r.beat > newest.beat {
			newest = r
		}
	})
	c.beat = max(c.beat, newest.beat)
	return newest, err
}

func (c *claim) write(ctx context.Context, released bool) error {
	text, _ := json.Marshal(claimRecord{Owner: c.me, Released: released}) // plain fields cannot fail
	c.beat++
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: c.cfg.topic, At: c.beat, LeaderEpoch: -1, Metadata: string(text)})
	return c.admin.CommitAllOffsets(ctx, c.group(), offsets)
}

// isOthers reports whether a record is the claim of another pipeline.
func (c *claim) isOthers(r claimRecord) bool { return r.beat > 0 && !r.Is(c.me) }

// acquire returns when the ids may be used. restored says that the writer continues from a checkpoint. Only the
// subtask that keeps the claim alive records it.
func (c *claim) acquire(ctx context.Context, restored, records bool) error {
	var first, now claimRecord
	read := func(into *claimRecord) error {
		return c.request(ctx, func(ctx context.Context) (err error) { *into, err = c.read(ctx); return err })
	}
	if err := read(&first); err != nil {
		return err
	}
	if c.isOthers(first) && !restored && !first.SameCluster(c.me) {
		return c.refuse(first)
	}
	now = first
	for waited := time.Duration(0); c.isOthers(now) && !now.Released && waited < claimSilence; waited += time.Second {
		if err := errors.Join(clock.Sleep(ctx, c.clock, time.Second), read(&now)); err != nil {
			return err
		}
		if c.isOthers(now) && !now.Released && now.beat != first.beat {
			return c.refuse(now)
		}
	}
	if !records {
		return nil
	}
	return c.request(ctx, func(ctx context.Context) error { return c.write(ctx, false) })
}

// request repeats a request until the group's coordinator has answered it.
func (c *claim) request(ctx context.Context, send func(context.Context) error) error {
	return until(ctx, c.clock, c.cfg.startup, func(ctx context.Context) (again bool, _ error) {
		switch err := send(ctx); {
		case err == nil:
			return false, nil
		case errors.As(err, new(*kadm.AuthError)), errors.Is(err, kerr.TopicAuthorizationFailed):
			return false, fmt.Errorf("kafka sink: the brokers do not let us record who uses the transactional ids: "+
				"grant READ on the group %q and on the topic %q", c.group(), c.cfg.topic)
		default:
			return true, fmt.Errorf("kafka sink: group %q: %w", c.group(), err)
		}
	})
}

func (c *claim) refuse(r claimRecord) error {
	whose := "the job " + r.Pipeline
	if !r.SameCluster(c.me) {
		whose += " of another cluster"
	}
	return fmt.Errorf("kafka sink: the transactional ids %s-* belong to %s, which this job would fence: write another "+
		"topic and set transactional_id_prefix or, if that job is gone for good, delete the consumer group %s: %w",
		c.cfg.prefix, whose, c.group(), spi.ErrStop)
}

// keep renews the claim until ctx ends, and then releases it. It returns an error if another pipeline has taken over.
func (c *claim) keep(ctx context.Context) error {
	for released := false; !released; {
		released = clock.Sleep(ctx, c.clock, claimBeat) != nil
		parent, limit := ctx, adminTry
		if released {
			parent, limit = context.WithoutCancel(ctx), closeWithin
		}
		try, cancel := context.WithTimeout(parent, limit)
		r, err := c.read(try)
		if err == nil && !c.isOthers(r) {
			_ = c.write(try, released) // the next heartbeat makes up for it, and a missing release only costs a wait
		}
		cancel()
		if err == nil && c.isOthers(r) {
			return c.refuse(r)
		}
	}
	return nil
}

// claimIDs acquires the transactional ids for the writer's pipeline.
func (w *writer) claimIDs(ctx context.Context, restored bool) error {
	c := &claim{cfg: w.cfg, me: owner.Of(w.env), admin: kadm.NewClient(w.raw), clock: w.clock}
	if c.me.Store == "" { // the writer does not run in a cluster
		return nil
	}
	keeps := w.env.Index == 0
	if err := c.acquire(ctx, restored, keeps); err != nil || !keeps {
		return err
	}
	w.claim = c
	return nil
}
