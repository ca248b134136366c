package cleanup

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"path"
	"time"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/deltalake/urlstore"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// This file deletes the checkpoints of abandoned PySpark streams. A Spark user resets a stream by deleting its
// checkpointLocation folder, but Weir keeps the real checkpoints in its own store. That folder, which is called the
// pipeline's anchor, is the only link from the stream to its pipeline. Once it is gone, nothing can resume the
// pipeline. See model.Request.Anchor.
//
// Invariant: checkpoints are deleted only if this cluster has seen the anchor before, the anchor has since been missing
// for anchorGrace, and the pipeline has no live job. An error while looking for the anchor does not count as missing.

const (
	anchorsFolder = "cluster/anchors/"
	// anchorGrace allows for a folder that was moved temporarily, or whose disk is not mounted.
	anchorGrace = 7 * 24 * time.Hour
	// anchorCheckTimeout bounds the check of one folder, whose store may be unreachable from this node.
	anchorCheckTimeout = 5 * time.Second
)

// An anchor is the record of one anchor folder. It is stored in anchorsFolder under the name of its pipeline.
type anchor struct {
	Folder       string    `json:"folder"`
	MissingSince time.Time `json:"missing_since,omitzero"`
}

// Pipelines is what Anchors needs of the job manager.
type Pipelines interface {
	Live(dataflow.Pipeline) *fsm.Job
	Last(dataflow.Pipeline) *fsm.Job
}

// Anchors keeps the anchors of a cluster's pipelines. All fields are required.
type Anchors struct {
	Jobs  Pipelines
	Store Store
	Lake  string
	Log   *slog.Logger
	// MayWrite reports whether the caller of ctx may write a folder.
	MayWrite func(ctx context.Context, folder string) (bool, error)
	// DeleteCheckpoints deletes all checkpoints of a pipeline.
	DeleteCheckpoints func(context.Context, dataflow.Pipeline) error
}

func (a Anchors) exists(ctx context.Context, folder string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, anchorCheckTimeout)
	defer cancel()
	store, err := urlstore.Open(ctx, catalog.Reach(secret.CurrentLocation(a.Lake), folder))
	if err != nil {
		return false, err
	}
	return tablestore.HasObjects(ctx, store, "")
}

func (a Anchors) put(ctx context.Context, key string, record anchor) error {
	text, err := json.Marshal(record)
	if err != nil {
		return err
	}
	return objstore.PutBytes(ctx, a.Store, key, text)
}

// Note records the anchor of a pipeline, if the caller may write the folder and this node can see it. Otherwise it
// removes any earlier record, because a later absence of the folder would prove nothing.
func (a Anchors) Note(ctx context.Context, pipeline dataflow.Pipeline, folder string) error {
	allowed, err := a.MayWrite(ctx, folder)
	if err != nil {
		return err
	}
	key := anchorsFolder + string(pipeline)
	if allowed {
		seen, _ := a.exists(ctx, folder)
		if seen {
			return a.put(ctx, key, anchor{Folder: folder})
		}
	}
	return a.Store.Delete(ctx, key)
}

// Expire deletes the checkpoints of the pipelines whose anchors have been missing for anchorGrace.
func (a Anchors) Expire(ctx context.Context, now time.Time) (failed error) {
	if a.Store.Leads() != nil {
		return nil
	}
	for info, err := range objstore.All(ctx, a.Store, anchorsFolder, "") {
		if err == nil {
			err = a.expireOne(ctx, info.Key, now)
		}
		if !errors.Is(err, fsm.ErrNotOwner) { // ErrNotOwner: another cluster on the same store owns the pipeline
			failed = errors.Join(failed, err)
		}
	}
	return failed
}

// expireOne updates one anchor record, and deletes the pipeline's checkpoints if its grace period is over.
func (a Anchors) expireOne(ctx context.Context, key string, now time.Time) error {
	pipeline := dataflow.Pipeline(path.Base(key))
	if a.Jobs.Live(pipeline) != nil {
		return nil
	}
	text, err := objstore.ReadAll(ctx, a.Store, key)
	if err != nil {
		return err
	}
	var record anchor
	if err := json.Unmarshal(text, &record); err != nil {
		return err
	}
	switch exists, err := a.exists(ctx, record.Folder); {
	case err != nil, exists && record.MissingSince.IsZero():
		return err
	case exists:
		// The folder is back, so the grace period is reset.
		return a.put(ctx, key, anchor{Folder: record.Folder})
	case record.MissingSince.IsZero():
		return a.put(ctx, key, anchor{record.Folder, now})
	case now.Sub(record.MissingSince) < anchorGrace:
		return nil
	}
	last := a.Jobs.Last(pipeline)
	// The job of a stream has a lease. A job without one means that a user has taken the pipeline over, so only the
	// anchor record is deleted.
	if last == nil || last.Options.Lease != 0 {
		if err := a.DeleteCheckpoints(ctx, pipeline); err != nil {
			return err
		}
		a.Log.Info("deleted the checkpoints of a stream whose location is gone", "pipeline", pipeline)
	}
	return a.Store.DeleteAsLeader(ctx, key)
}
