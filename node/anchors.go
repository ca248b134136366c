package node

import (
	"context"
	"encoding/json"
	"errors"
	"math"
	"path"
	"time"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/cloud"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// Only the checkpoint location of a PySpark stream knows the name of its pipeline. Once a user has deleted that, nothing
// resumes the pipeline, so its checkpoints follow. See model.Request.Anchor.
const (
	anchorsFolder = "cluster/anchors/"
	// anchorGrace is for a folder that was moved aside, or whose disk is not mounted.
	anchorGrace = 7 * 24 * time.Hour
	// anchorPatience bounds a look at a folder, whose store this node may not reach.
	anchorPatience = 5 * time.Second
)

// An anchor is stored under the name of its pipeline.
type anchor struct {
	Folder       string    `json:"folder"`
	MissingSince time.Time `json:"missing_since,omitzero"`
}

type anchors struct{ c *Cluster }

func (a anchors) exists(ctx context.Context, folder string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, anchorPatience)
	defer cancel()
	store, err := cloud.Open(ctx, catalog.Reach(secret.CurrentLocation(a.c.opts.Lake), folder))
	if err != nil {
		return false, err
	}
	return tablestore.HasObjects(ctx, store, "")
}

func (a anchors) put(ctx context.Context, key string, record anchor) error {
	text, err := json.Marshal(record)
	if err != nil {
		return err
	}
	return objstore.PutBytes(ctx, a.c.store, key, text)
}

// note stores the anchor of a pipeline if this node sees the folder. Otherwise its absence would prove nothing.
func (a anchors) note(ctx context.Context, pipeline dataflow.Pipeline, folder string) error {
	allowed, err := a.c.Access.MayWriteFolder(ctx, folder)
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
	return a.c.store.Delete(ctx, key)
}

// tidy deletes the checkpoints of the pipelines whose anchors have been missing for anchorGrace.
func (a anchors) tidy(ctx context.Context, now time.Time) (failed error) {
	if a.c.decides.Verify() != nil {
		return nil
	}
	for info, err := range objstore.All(ctx, a.c.store, anchorsFolder, "") {
		if err == nil {
			err = a.check(ctx, info.Key, now)
		}
		if !errors.Is(err, fsm.ErrNotOwner) { // another cluster shares the store
			failed = errors.Join(failed, err)
		}
	}
	return failed
}

func (a anchors) check(ctx context.Context, key string, now time.Time) error {
	pipeline := dataflow.Pipeline(path.Base(key))
	if a.c.Jobs.Live(pipeline) != nil {
		return nil
	}
	text, err := objstore.ReadAll(ctx, a.c.store, key)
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
		return a.put(ctx, key, anchor{Folder: record.Folder})
	case record.MissingSince.IsZero():
		return a.put(ctx, key, anchor{record.Folder, now})
	case now.Sub(record.MissingSince) < anchorGrace:
		return nil
	}
	last := a.c.Jobs.Last(pipeline)
	if last == nil || last.Options.Lease != 0 { // or else a user has taken it over
		if _, _, err := a.c.Jobs.Rewriter(pipeline).DeleteBefore(ctx, math.MaxInt64); err != nil {
			return err
		}
		a.c.opts.Log.Info("deleted the checkpoints of a stream whose location is gone", "pipeline", pipeline)
	}
	return a.c.unshare(ctx, key)
}
