package catalog

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/tablestore"
)

// A table whose writer has stopped is copied so that one of its two folders always gives all its rows:
//
//	step                                        old folder   new folder
//	1. note the destination, copy the data      whole        no table
//	2. copy a checkpoint of the newest version  whole        whole
//	3. copy the rest of the log                 whole        whole, with its history
//	4. close the old log                        refused      whole
//	5. delete the old folder                    no table     whole
//
// The note is not a commit that keeps writers out. A follower would read that commit, and then miss the one with the
// same version in the new folder. Instead step 4 fails if the table has a new version, and the steps are repeated.

// moveNote is the object of a folder that has the path to which it is being copied.
const moveNote = "/_weir_move"

// copies has the objects that are copied, by path, as they were listed before that.
type copies map[string]deltalake.ObjectInfo

func (done copies) has(now deltalake.ObjectInfo) bool {
	was, ok := done[now.Path]
	return ok && was.ETag == now.ETag && was.Size == now.Size && was.Modified.Equal(now.Modified)
}

// destination returns where an unfinished move of a folder leads, or "", and whether it has closed the folder's log.
func (c *Catalog) destination(ctx context.Context, from string) (to string, closed bool, err error) {
	if _, to, err = c.movingTo(ctx, from); to != "" || err != nil {
		return to, to != "", err
	}
	note, err := c.store.Get(ctx, from+moveNote)
	if errors.Is(err, deltalake.ErrNotFound) {
		err = nil
	}
	return string(note), false, err
}

// moveReadable is move for a table that nobody writes.
func (c *Catalog) moveReadable(ctx context.Context, from, to string) error {
	if c.folder != "" {
		if err := c.move(ctx, from, to); !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	return c.moveByCopy(ctx, from, to)
}

func (c *Catalog) moveByCopy(ctx context.Context, from, to string) error {
	if err := c.checkCopy(ctx, from, to); err != nil {
		return err
	}
	if err := c.store.Put(ctx, from+moveNote, []byte(to)); err != nil {
		return err
	}
	done := copies{}
	for range 3 {
		if err := c.copyAndClose(ctx, from, to, done); err == nil {
			return c.moveObjects(ctx, from, to, done)
		} else if !errors.Is(err, deltalake.ErrExists) {
			return err
		}
	}
	return fmt.Errorf("the table in %s gets new commits while it is copied: stop its writer, and try again", from)
}

var errDiverged = errors.New("has commits of its own")

// checkCopy refuses a destination with any other table than a version of the one that moves.
func (c *Catalog) checkCopy(ctx context.Context, from, to string) error {
	copied, err := deltalake.ReadFingerprint(ctx, deltalake.Sub(c.store, to))
	if errors.Is(err, deltalake.ErrNotFound) {
		return nil
	} else if err != nil {
		return err
	}
	err = copied.Check(ctx, deltalake.Sub(c.store, from))
	if errors.As(err, new(*deltalake.ReplacedError)) {
		return fmt.Errorf("the table in %s cannot move to %s, which %w: drop one of the two", from, to, errDiverged)
	}
	return err
}

// copyAndClose takes the steps up to 4. It returns deltalake.ErrExists if the table has got a new version meanwhile.
func (c *Catalog) copyAndClose(ctx context.Context, from, to string, done copies) error {
	version, err := c.checkpointNewest(ctx, from)
	if err != nil {
		return err
	}
	var data, checkpoint, commit, history []string
	for info, err := range c.store.List(ctx, from+"/", "") {
		if err != nil {
			return err
		}
		name, inLog := strings.CutPrefix(info.Path, from+"/_delta_log/")
		switch {
		case done.has(info) || info.Path == from+moveNote:
		case !inLog || strings.Contains(name, "/"): // or a sidecar of a checkpoint
			data = append(data, info.Path)
		case strings.HasPrefix(info.Path, checkpointOf(from, version)):
			checkpoint = append(checkpoint, info.Path)
		case info.Path == entryOf(from, version):
			commit = append(commit, info.Path)
		default:
			history = append(history, info.Path)
		}
		done[info.Path] = info
	}
	if err := c.copyAll(ctx, from, to, data); err != nil {
		return err
	}
	if _, err := c.store.Stat(ctx, entryOf(from, version+1)); err == nil { // its writer may have deleted files too
		maps.DeleteFunc(done, func(path string, _ deltalake.ObjectInfo) bool {
			return strings.HasPrefix(path, from+"/_delta_log/")
		})
		return deltalake.ErrExists
	} else if !errors.Is(err, deltalake.ErrNotFound) {
		return err
	}
	if err := c.copyAll(ctx, from, to, checkpoint, commit, history); err != nil {
		return err
	}
	return c.closeAt(ctx, from, to, version+1)
}

// checkpointOf returns how the paths of a version's Delta checkpoints begin.
func checkpointOf(folder string, version int64) string {
	return fmt.Sprintf("%s/_delta_log/%020d.checkpoint.", folder, version)
}

// checkpointNewest returns the newest version of a table, and gives it a Delta checkpoint if it has none.
func (c *Catalog) checkpointNewest(ctx context.Context, folder string) (int64, error) {
	t, err := deltalake.Open(ctx, deltalake.Sub(c.store, folder), deltalake.TableOptions{Now: c.clock.Now})
	if err != nil {
		return 0, err
	}
	version := t.Latest().Version()
	if has, err := tablestore.HasObjects(ctx, c.store, checkpointOf(folder, version)); has || err != nil {
		return version, err
	}
	return version, t.WriteCheckpoint(ctx, t.Latest())
}
