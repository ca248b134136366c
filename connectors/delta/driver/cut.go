package driver

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/connectors/internal/maintenance"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/clock"
)

// CutHistory deletes the versions of a table or a view before a seal. It also deletes what writers have left behind
// before a time, at which none of them may have had uncommitted files. For a view, that is the time of the seal.
//
// If readers or unfinished rebuilds need earlier files, it deletes nothing and names them. A reader is JOB.SOURCE, and
// writes its note just after the checkpoint that has passed the seal.
func CutHistory(
	ctx context.Context, store deltalake.Store, version int64, before time.Time,
) (behind []string, err error) {
	t, err := deltalake.Open(ctx, store, deltalake.TableOptions{Engine: "weir", MaintainsView: true})
	if err != nil {
		return nil, err
	}
	seal, err := store.Stat(ctx, fmt.Sprintf("%s%020d.json", deltaLog, version))
	if errors.Is(err, deltalake.ErrNotFound) && t.Latest().Sealed() > version { // a later erasure was faster
		return CutHistory(ctx, store, t.Latest().Sealed(), before)
	}
	if err != nil {
		return nil, err
	}
	if t.Latest().Protocol().IsView() {
		before = seal.Modified
	}
	now := clock.Wall().Now()
	unused, behind, err := findLeftovers(ctx, t, before, now)
	if err != nil {
		return nil, err
	}
	err = maintenance.EachNote(ctx, store, now, func(reader string, note maintenance.Note) {
		if note.Version <= version {
			behind = append(behind, reader)
		}
	})
	if err != nil || behind != nil {
		slices.Sort(behind)
		return slices.Compact(behind), err
	}
	if err := t.CutHistory(ctx, version, before); err != nil {
		return nil, err
	}
	return nil, deltalake.DeleteAll(ctx, store, unused)
}

// findLeftovers returns the old objects of sinks that Delta does not know and that may hold values. It also describes
// the rebuilds that may go on.
func findLeftovers(
	ctx context.Context, t *deltalake.Table, before, now time.Time,
) (unused, rebuilds []string, err error) {
	record, err := view.RecordOf(t.Latest())
	if err != nil {
		return nil, nil, err
	}
	if record == nil {
		record = new(view.Record)
	}
	staged, err := stagedFiles(ctx, t)
	if err != nil {
		return nil, nil, err
	}
	for info, err := range deltalake.ListData(ctx, t.Store()) {
		if err != nil {
			return nil, nil, err
		}
		old, unfinished := info.Modified.Before(before), false
		switch p := info.Path; {
		case strings.HasPrefix(p, view.StagingDir):
			build, _, _ := strings.Cut(p[len(view.StagingDir):], "/")
			published := build == record.Build || slices.Contains(record.Replaced, build)
			abandoned := now.Sub(info.Modified) > maintenance.OrphanAge+24*time.Hour // a build writes an object daily
			old, unfinished = true, !published && !abandoned
		case strings.HasPrefix(p, rebuildsDir):
			unfinished = len(staged) > 0
		case strings.HasPrefix(p, view.InputsDir) && p != record.InputsFile:
		case strings.HasPrefix(p, "deletes-") && path.Ext(p) == ".rows":
		default:
			continue
		}
		if unfinished {
			rebuilds = append(rebuilds, "the unfinished rebuild in "+path.Dir(info.Path))
		} else if old {
			unused = append(unused, info.Path)
		}
	}
	return unused, rebuilds, nil
}
