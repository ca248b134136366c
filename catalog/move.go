package catalog

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/deltalake"
)

// move gives a folder of the lake another place.
func (c *Catalog) move(ctx context.Context, from, to string) error {
	if c.folder == "" {
		return c.moveObjects(ctx, from, to, nil)
	}
	to = filepath.Join(c.folder, filepath.FromSlash(to))
	if err := os.MkdirAll(filepath.Dir(to), 0o777); err != nil {
		return err
	}
	return os.Rename(filepath.Join(c.folder, filepath.FromSlash(from)), to)
}

// moved is the table feature of a log whose table has another place. Nobody has it: so
// readers and writers of every make refuse the old place until it is empty.
const moved = "movedToAnotherPlace"

// A farewell is the last entry of such a log.
type farewell struct {
	Info struct {
		Timestamp  int64             `json:"timestamp"`
		Operation  string            `json:"operation"`
		Parameters map[string]string `json:"operationParameters"`
	} `json:"commitInfo"`
}

// logVersion returns the version that a file of a log is of, -1 for others.
func logVersion(file string) int64 {
	name := file[strings.LastIndexByte(file, '/')+1:]
	if len(name) < 21 || name[20] != '.' {
		return -1
	}
	n, err := strconv.ParseInt(name[:20], 10, 64)
	if err != nil {
		return -1
	}
	return n
}

// movingTo returns the newest version of a folder's log, and where its table is on the way
// to; "" where it stays.
func (c *Catalog) movingTo(ctx context.Context, from string) (newest int64, to string, err error) {
	newest = -1
	for info, err := range c.store.List(ctx, from+"/_delta_log/", "") {
		if err != nil {
			return newest, "", err
		}
		newest = max(newest, logVersion(info.Path))
	}
	text, err := c.store.Get(ctx, entryOf(from, newest))
	if newest < 0 || errors.Is(err, deltalake.ErrNotFound) {
		return newest, "", nil
	}
	if err != nil || !strings.Contains(string(text), `"`+moved+`"`) {
		return newest, "", err
	}
	var f farewell
	first, _, _ := strings.Cut(string(text), "\n")
	err = json.Unmarshal([]byte(first), &f)
	return newest, f.Info.Parameters["to"], err
}

func entryOf(folder string, version int64) string {
	return fmt.Sprintf("%s/_delta_log/%020d.json", folder, version)
}

// close ends a folder's log, so that no writer commits to what is being moved. It returns
// the last entry, "" without a log, and the new place: that of an earlier try, if there was one.
func (c *Catalog) close(ctx context.Context, from, to string) (last, place string, err error) {
	for {
		newest, began, err := c.movingTo(ctx, from)
		if err != nil || newest < 0 {
			return "", to, err
		}
		if began != "" {
			if began != to && (!strings.HasPrefix(began, trash) || !strings.HasPrefix(to, trash)) {
				return "", "", fmt.Errorf("the table was on its way to %s when that was broken off: say so again, it goes on from there", began)
			}
			return entryOf(from, newest), began, nil
		}
		if err = c.closeAt(ctx, from, to, newest+1); err == nil {
			return entryOf(from, newest+1), to, nil
		}
		if !errors.Is(err, deltalake.ErrExists) {
			return "", "", err
		}
	}
}

// closeAt writes the farewell as a version of a log, or returns deltalake.ErrExists.
func (c *Catalog) closeAt(ctx context.Context, from, to string, version int64) error {
	var f farewell
	f.Info.Timestamp, f.Info.Operation, f.Info.Parameters = c.clock.Now().UnixMilli(), "MOVE", map[string]string{"to": to}
	text, err := json.Marshal(f)
	if err != nil {
		return err
	}
	text = fmt.Appendf(text, "\n"+`{"protocol":{"minReaderVersion":3,"minWriterVersion":7,`+
		`"readerFeatures":[%[1]q],"writerFeatures":[%[1]q]}}`+"\n", moved)
	return c.store.PutIfAbsent(ctx, entryOf(from, version), text)
}

// moveObjects copies the objects of a folder and deletes them then. Broken off anywhere it goes on
// when it is called again. The new place is a table once all of it is there. done has the objects that are copied.
func (c *Catalog) moveObjects(ctx context.Context, from, to string, done copies) error {
	last, to, err := c.close(ctx, from, to)
	if err != nil {
		return err
	}
	var begin, rest []string // a log is read from its first entry or a checkpoint on: these come last
	var spare []string       // need no copy
	for info, err := range c.store.List(ctx, from+"/", "") {
		if err != nil {
			return err
		}
		name := strings.TrimPrefix(info.Path, from+"/_delta_log/")
		switch {
		case info.Path == last:
		case done.has(info) || info.Path == from+moveNote:
			spare = append(spare, info.Path)
		case name != info.Path && (logVersion(name) == 0 || strings.Contains(name, "checkpoint")):
			begin = append(begin, info.Path)
		default:
			rest = append(rest, info.Path)
		}
	}
	if err := c.copyAll(ctx, from, to, rest, begin); err != nil {
		return err
	}
	for _, paths := range [][]string{begin, rest, spare} {
		if err := each(ctx, paths, c.store.Delete); err != nil {
			return err
		}
	}
	if last == "" {
		return nil
	}
	return c.store.Delete(ctx, last)
}

// copyAll copies objects of a folder to another, one group after the other.
func (c *Catalog) copyAll(ctx context.Context, from, to string, groups ...[]string) error {
	for _, paths := range groups {
		err := each(ctx, paths, func(ctx context.Context, path string) error {
			err := c.copy(ctx, to+strings.TrimPrefix(path, from), path)
			if errors.Is(err, deltalake.ErrNotFound) { // another call was faster
				return nil
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// each does something with many objects, some at a time.
func each(ctx context.Context, paths []string, do func(context.Context, string) error) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(16)
	for _, p := range paths {
		g.Go(func() error { return do(ctx, p) })
	}
	return g.Wait()
}

// copy makes an equal object, inside the store where that can.
func (c *Catalog) copy(ctx context.Context, to, from string) error {
	if s, ok := c.store.(interface {
		Copy(ctx context.Context, to, from string) error
	}); ok {
		return s.Copy(ctx, to, from)
	}
	data, err := c.store.Get(ctx, from)
	if err != nil {
		return err
	}
	return c.store.Put(ctx, to, data)
}
