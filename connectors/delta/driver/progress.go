package driver

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/progress"
	"github.com/weirstream/weir/internal/tablewatch"
	"github.com/weirstream/weir/stream/spi"
)

// ReadProgress returns what the commit handles of a checkpoint say about the progress of a sink, without its Sink,
// Table and Version.
func ReadProgress(env spi.Env, epoch dataflow.Epoch, handles []dataflow.CommitHandle) (progress.Report, error) {
	var r progress.Report
	r.Job, r.Epoch, r.Reflects = string(env.Pipeline), uint64(epoch), progress.Versions{}
	var own []spi.Progress
	sources := map[dataflow.OperatorID][]dataflow.SplitState{}
	for _, h := range handles {
		if h.Seq != spi.ProgressSeq {
			continue
		}
		var p spi.Progress
		if err := json.Unmarshal(h.Data, &p); err != nil {
			return r, fmt.Errorf("the input positions of checkpoint %d are damaged: %w: %w", h.Epoch, err, spi.ErrStop)
		}
		if p.Operator == env.Operator {
			own = append(own, p)
		} else {
			sources[p.Operator] = append(sources[p.Operator], p.Splits...)
		}
	}
	r.Inputs = map[string]progress.Version{}
	var upstreamTimeout int64
	for name, splits := range sources {
		p, whole := wholeVersion(splits)
		upstreamTimeout = max(upstreamTimeout, p.Timeout)
		if whole {
			r.Inputs[string(name)] = progress.Version{Table: p.Table, Number: p.Version - 1}
			r.Reflects.Merge(p.Reflects)
			r.Reflects.Merge(progress.Versions{p.Table: {Min: p.Version - 1, Max: p.Version - 1}})
		}
	}
	r.Watermark, r.Idle = sinkWatermark(own)
	final := r.Watermark != nil && *r.Watermark == spi.FinalWatermark
	if final {
		*r.Watermark = progress.EndOfTime
	}
	times, err := spec.TimesOf(env)
	if times != nil && times.Lags != nil && len(own) >= env.Parallelism { // older releases send none for a Delta sink
		r.Times, r.Ended = *times, true
		r.LongestTimeout = max(r.LongestTimeout, upstreamTimeout)
	}
	for _, p := range own {
		r.Ended, r.Clock = r.Ended && (p.Ended || final), p.Clock
	}
	return r, err
}

// wholeVersion returns the position of a source, if that reads a Delta table and is between two commits.
func wholeVersion(splits []dataflow.SplitState) (p position, ok bool) {
	if len(splits) != 1 || splits[0].Split != commits || json.Unmarshal(splits[0].Position, &p) != nil {
		return p, false
	}
	return p, p.Table != "" && p.Version > 0 && !p.Initial && !p.Static && !p.begun()
}

// sinkWatermark returns the watermark that an operator behind all subtasks of a sink would have, or nil if it has none.
func sinkWatermark(subtasks []spi.Progress) (watermark *int64, idle bool) {
	low, high := dataflow.MaxTime, dataflow.MinTime
	for _, p := range subtasks {
		if p.IdleAt != nil {
			high, idle = max(high, *p.IdleAt), true
		} else {
			low = min(low, p.Watermark)
		}
	}
	idle = idle && low == dataflow.MaxTime
	if idle {
		low = high
	}
	if low == dataflow.MinTime || subtasks == nil {
		return nil, idle
	}
	return &low, idle
}

// AnnounceProgress tells the readers of an announced table that a version has all rows of a checkpoint, and no later
// ones of the same sink.
func AnnounceProgress(
	ctx context.Context, sink dataflow.OperatorID, location string, t *deltalake.Table, version int64, r progress.Report,
) {
	_, staging := t.Store().(StagingStore)
	if c := tablewatch.FromContext(ctx); c != nil && !staging {
		r.Table, r.Version = t.Latest().Metadata().ID, version
		c.AnnounceProgress(TableKey(location, t), sink, &r)
	}
}

// Commit adds the files of an epoch, unless the table has the epoch already.
func (c *committer) Commit(ctx context.Context, epoch dataflow.Epoch, handles []dataflow.CommitHandle) (string, error) {
	times, err := spec.TimesOf(c.env)
	if err != nil {
		return "", explain(c.cfg, err)
	}
	if times == nil {
		return c.commit(ctx, epoch, handles, nil)
	}
	r, err := ReadProgress(c.env, epoch, handles)
	if err != nil {
		return "", explain(c.cfg, err)
	}
	result, err := c.commit(ctx, epoch, handles, &r.Record)
	if err != nil {
		return "", err
	}
	c.ended = r.Ended
	snap := c.table.Latest()
	if newest, _ := snap.TxnVersion(c.app); newest <= int64(epoch) {
		r.Sink = string(c.env.Operator)
		AnnounceProgress(ctx, c.env.Operator, c.cfg.location, c.table, snap.Version(), r)
	}
	return result, nil
}

// StoredResult returns the progress of a checkpoint with the newest version of the sink's table. It returns nil unless
// that version has all rows of the checkpoint, and no later ones of the sink.
func (s Sink) StoredResult(ctx context.Context, env spi.Env, of []dataflow.CommitHandle) (*progress.Report, error) {
	cfg, err := read(env.Connector, env.Settings)
	if err != nil || len(of) == 0 {
		return nil, err
	}
	if cfg.location, err = Find(ctx, s.Store, string(cfg.path), env.Settings["lake.root"]); err != nil {
		return nil, err
	}
	store, err := s.store(ctx, cfg)
	if err != nil {
		return nil, err
	}
	t, err := deltalake.Open(ctx, store, deltalake.TableOptions{ForgetRemoved: true})
	if err != nil {
		return nil, explain(cfg, err)
	}
	committed, _ := t.Latest().TxnVersion(appID(env))
	epoch := of[len(of)-1].Epoch
	pending := func(h dataflow.CommitHandle) bool { return h.Seq != spi.ProgressSeq && int64(h.Epoch) > committed }
	if committed > int64(epoch) || slices.ContainsFunc(of, pending) {
		return nil, nil
	}
	earlier := func(h dataflow.CommitHandle) bool { return h.Epoch != epoch }
	r, err := ReadProgress(env, epoch, slices.DeleteFunc(slices.Clone(of), earlier))
	r.Table, r.Version = t.Latest().Metadata().ID, t.Latest().Version()
	return &r, err
}

// owesEnd reports whether a record, which may be nil, needs a commit even without rows. Readers would otherwise keep
// waiting for the watermark of a sink that has finished.
func (c *committer) owesEnd(r *progress.Record) bool {
	_, wrote := c.table.Latest().TxnVersion(c.app)
	return r != nil && r.Ended && !c.ended && wrote
}
