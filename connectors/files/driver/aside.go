package driver

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strconv"
	"strings"
	"time"

	filesdecl "github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/internal/glob"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/ftp"
	"github.com/weirstream/weir/internal/sftp"
)

// Nobody can tell of a file on a server, or of another user, whether who brings it has only paused. So such a file is
// not deleted at once: it lies under a hidden name that tells its size and when it was set aside, .read-SIZE-MICROS-NAME,
// and what comes to it there is not lost.
const (
	asidePrefix = ".read-"
	asideFor    = time.Hour
)

// remove deletes a file that was read, or sets it aside.
func (r *reader) remove(s *split) error {
	if _, known := r.disk.Writing(s.path); known {
		return r.disk.Remove(s.path)
	}
	folder, name := s.path[:strings.LastIndexByte(s.path, '/')+1], path.Base(s.path)
	err := r.disk.Rename(s.path, fmt.Sprintf("%s%s%d-%d-%s", folder, asidePrefix, s.size, r.clock.Now().UnixMicro(), name))
	if err == nil || errors.Is(err, fs.ErrNotExist) || errors.Is(err, sftp.ErrLost) || errors.Is(err, ftp.ErrLost) {
		return err
	}
	return r.disk.Remove(s.path) // some servers let users delete files and not rename them
}

// sweep deletes the files that were set aside long ago, and tells of those that have grown.
func (r *reader) sweep() {
	folder := strings.TrimSuffix(r.path, "/") // of /~/, too
	if store, ok := r.disk.(*objects); ok {
		if !showsUploads(store) {
			return
		}
		folder = store.root + glob.Deep
	} else if info, err := r.disk.Stat(r.path); (err != nil || !info.IsDir()) && path.Base(folder) != glob.Deep {
		folder = path.Dir(r.path)
	}
	all, err := r.disk.Find(folder + "/" + asidePrefix + "*")
	if err != nil {
		r.env.Log.Warn("files source: files that were read and set aside stay", "path", r.pattern, "error", err)
		return
	}
	for _, f := range all {
		size, at, name, ok := setAside(f.info.Name())
		switch {
		case !ok:
		case f.info.Size() != size:
			if !r.told[f.name] {
				r.env.Log.Warn("files source: an upload went on when it had rested for long and was read: what came then lies in a hidden file: read it there, and have files come whole, by being renamed", "file", name, "hidden", f.name, "behind byte", size)
				r.env.Count(filesdecl.SkippedFiles, 1)
			}
			r.told[f.name] = true
		case r.clock.Now().Sub(at) >= asideFor:
			if err := r.disk.Remove(f.name); err != nil && !errors.Is(err, fs.ErrNotExist) {
				r.env.Log.Warn("files source: a file that was read and set aside stays", "path", f.name, "error", err)
			}
		}
	}
}

// sweeps sweeps now and then until the reader closes.
func (r *reader) sweeps(ctx context.Context) {
	for {
		r.sweep()
		if r.watch == 0 || clock.Sleep(ctx, r.clock, asideFor/12) != nil {
			return
		}
	}
}

// setAside takes the name of a file that was set aside apart.
func setAside(hidden string) (size int64, at time.Time, name string, ok bool) {
	parts := strings.SplitN(strings.TrimPrefix(hidden, asidePrefix), "-", 3)
	if len(parts) < 3 {
		return 0, at, "", false
	}
	size, err := strconv.ParseInt(parts[0], 10, 64)
	micros, err2 := strconv.ParseInt(parts[1], 10, 64)
	return size, time.UnixMicro(micros), parts[2], err == nil && err2 == nil
}
