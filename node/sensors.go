package node

import (
	"context"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/connectors/builtin"
	kafka "github.com/weirstream/weir/connectors/kafka/driver"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/urlstore"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/node/projects"
	"github.com/weirstream/weir/schedule/runner"
)

// This file answers the tasks of DAGs that wait for data, which Airflow calls sensors. It reports the newest version of
// a table, the end of a topic, or the time of the newest file that matches a pattern.

// sensors implements runner.Look.
type sensors struct {
	lake     string
	settings *projects.Settings
}

// Table implements runner.Look. It returns the newest version of a table and its time, or -1 if there is no table.
func (l sensors) Table(ctx context.Context, name string) (int64, time.Time, error) {
	names, err := catalog.Open(ctx, l.lake, clock.Wall())
	if err != nil {
		return 0, time.Time{}, err
	}
	database, table, ok := strings.Cut(strings.ReplaceAll(name, "/", "."), ".")
	if !ok {
		database, table = catalog.Default, database
	}
	e, err := names.Table(ctx, database, table)
	if errors.Is(err, catalog.ErrNotFound) {
		return -1, time.Time{}, nil
	}
	if err != nil {
		return 0, time.Time{}, err
	}
	store, err := urlstore.Open(ctx, catalog.Reach(l.lake, e.Location))
	if err != nil {
		return 0, time.Time{}, err
	}
	t, err := deltalake.Open(ctx, store, deltalake.TableOptions{})
	if errors.Is(err, deltalake.ErrNotFound) {
		return -1, time.Time{}, nil
	}
	if err != nil {
		return 0, time.Time{}, err
	}
	s := t.Latest()
	return s.Version(), s.Timestamp(), nil
}

// Topic implements runner.Look. It returns the end of a topic, which it reads with the connections of a DAG.
func (l sensors) Topic(ctx context.Context, dag, name string) (end int64, err error) {
	settings, err := l.settings.ConnectionsOfDAG(ctx, dag)
	if err == nil {
		settings, err = l.settings.Revealed(settings)
	}
	if err != nil {
		return 0, err
	}
	return kafka.End(ctx, settings, name)
}

// splitPattern splits an absolute path or a URL after the last slash before the first * of its path.
func splitPattern(pattern string) (dir, rest string) {
	start := 0
	if scheme, after, ok := strings.Cut(pattern, "://"); ok {
		host, _, _ := strings.Cut(after, "/") // its login may contain a *
		start = len(scheme) + len("://") + len(host)
	}
	fixed, _, _ := strings.Cut(pattern[start:], "*")
	dir, _ = path.Split(pattern[:start] + fixed)
	return dir, pattern[len(dir):]
}

// File implements runner.Look. A relative pattern is relative to the lake.
func (l sensors) File(ctx context.Context, pattern string) (newest runner.FileTimes, err error) {
	lake := l.lake
	if strings.Contains(pattern, "://") || filepath.IsAbs(pattern) {
		lake, pattern = splitPattern(pattern)
	}
	store, err := builtin.Openers().Open(ctx, lake)
	if err != nil {
		return newest, err
	}
	defer store.Close()
	prefix, _, _ := strings.Cut(pattern, "*")
	for info, err := range objstore.All(ctx, store, prefix, "") {
		if err != nil {
			return newest, err
		}
		if ok, err := path.Match(pattern, info.Key); err != nil {
			return newest, fmt.Errorf("file %q: %w", pattern, err)
		} else if !ok {
			continue
		}
		if info.ModTime.After(newest.Modified) {
			newest.Modified = info.ModTime
		}
		if at := arrivalOf(store, info); at.After(newest.Arrived) {
			newest.Arrived = at
		}
	}
	return newest, nil
}

// arrivalOf returns when a file got its name or its content. mv and rsync keep the modification time of a local file,
// but not the time of its last status change.
func arrivalOf(store objstore.Store, info objstore.Info) time.Time {
	var status unix.Stat_t
	if folder, ok := store.(*objstore.Folder); ok && unix.Stat(filepath.Join(folder.Path(), info.Key), &status) == nil {
		return time.Unix(status.Ctim.Unix())
	}
	return info.ModTime
}
