package driver

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"time"

	filesdecl "github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/formats/textfile"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// wholeFormat is the format of a sink that gets files as they are.
const wholeFormat = "whole"

// wholeOptions are the layoutOptions that apply to whole files.
var wholeOptions = strings.Fields("compression folder folder_column name_column time time_column time_zone time_round")

var typeFile, typeRow = reflect.TypeFor[filesdecl.File](), reflect.TypeFor[record.Row]()

// whole gives a file as one record that tells of it, when it has rested.
func (v *visit) whole() error {
	s := v.split
	v.succeeds(v.idOf(v.path))
	info, err := v.disk.Stat(v.path)
	if err != nil {
		return err
	}
	v.size, v.mod, v.at, v.line = info.Size(), info.ModTime().UnixNano(), s.from, s.fromLine
	if v.after == afterKeep && v.takeVersion(info) {
		return v.anew()
	}
	if v.after == afterKeep && s.from > 0 {
		return v.leave(v.size, false)
	}
	rest := fresh
	if v.watch > 0 {
		rest = settled
	}
	if now, _ := v.disk.Writing(v.path); now && (v.watch > 0 || !v.final) {
		return v.leave(v.size, true)
	}
	age := v.clock.Now().Sub(info.ModTime())
	if showsUploads(v.disk) { // its clock is another
		age = 0
		if v.watch > 0 && v.final {
			age = rest
		}
	}
	if age >= 0 && age < rest {
		if v.watch > 0 && !v.final {
			return v.leave(v.size, true)
		}
		if clock.Sleep(v.ctx, v.clock, rest-age) != nil {
			return errStopped
		}
		if now, err := v.disk.Stat(v.path); err != nil || now.Size() != info.Size() || !now.ModTime().Equal(info.ModTime()) {
			return errors.Join(err, v.whole())
		}
	}
	line, err := json.Marshal(filesdecl.File{Name: filepath.Base(v.path), Path: v.path, Size: info.Size(), Modified: info.ModTime().UTC()})
	if err != nil {
		return err
	}
	v.rows = &rows{form: &textfile.Form{Dialect: textfile.Dialect{End: '\n'}}}
	if err := v.putChunk(append(line, '\n'), false, nil); err != nil {
		return err
	}
	return v.leave(v.size, false)
}

// takeVersion notes which version of a kept file the visit has found, and reports whether an earlier one was read.
func (v *visit) takeVersion(info fs.FileInfo) (again bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	s := v.split
	v.takeFile(v.idOf(v.path))
	if baseOf(v.disk) == "" { // a server may list another time
		s.stamp = stampOf(info)
	}
	again, s.proof.changed = s.proof.changed && s.from > 0, false
	return again
}

// pathOf returns the file that a row stands for. What the columns of a flow's row say does not count:
// it may come from outside.
func pathOf(b spi.Batch, i int) string {
	p := rowAt(b, i)
	switch b.Elem() {
	case typeFile:
		return (*filesdecl.File)(p).Path
	case typeRow:
		if from := (*record.Row)(p).From; from != nil {
			return from.Split
		}
	}
	return ""
}

// writeWhole queues the files that rows stand for.
func (w *writer) writeWhole(b spi.Batch, from int) (consumed int, err error) {
	for i := from; i < b.Len(); i++ {
		path := pathOf(b, i)
		if err := w.cfg.reaches(path); err != nil {
			if err = w.env.Refuse(b, i, spi.Refusal{Sink: w.cfg.folder, Err: err}); err != nil {
				return consumed, fmt.Errorf("%s: folder %q: %w", sinkWho, w.cfg.folder, err)
			}
			consumed++
			continue
		}
		to, err := w.router.wholeName(b, i, path)
		if err != nil { // not a bad record: a dead letter lacks the content, and the source may delete the file
			return consumed, fmt.Errorf("%s: %s cannot be copied, so rename it or move it away: %w", sinkWho, path, err)
		}
		if w.full() {
			break
		}
		w.enqueue(command{bytes: blockBytes, run: func() error { return w.copyWhole(path, to) }})
		consumed++
	}
	return consumed, w.failed()
}

// wholeName returns the path of a file's copy within the sink's folder.
func (r *router) wholeName(b spi.Batch, i int, path string) (string, error) {
	var row record.Row
	if r.structs != nil {
		rows, err := r.structs.convert(b, i, 1)
		if err != nil {
			return "", err
		}
		row = rows[0]
	} else if r.cfg.needsColumns() {
		row = *(*record.Row)(rowAt(b, i))
		if err := r.bind(row.Batch.Schema); err != nil {
			return "", err
		}
	}
	r.routes = map[string]*route{} // few files share one
	to, err := r.find(row, b, i)
	if err != nil {
		return "", err
	}
	name := filepath.Base(path) + r.cfg.Suffix
	if r.cfg.layout.name != nil {
		name, err = r.cfg.layout.name.expand(row, time.Time{})
	}
	if err == nil && (name == "" || len(name) > maxFolderBytes) {
		err = fmt.Errorf("the name of its copy has %d bytes: want 1 to %d", len(name), maxFolderBytes)
	}
	return filepath.Join(to.Folder, name), err
}

// compress writes a compressed copy of a file.
func (c *sinkConfig) compress(in io.Reader, to string) error {
	out, err := c.disk.Create(to)
	if err != nil {
		return err
	}
	e, err := c.newLineEncoder(out)
	if err == nil {
		_, err = io.Copy(e.out, in)
		err = errors.Join(err, e.Close())
	}
	if err == nil {
		err = out.Sync()
	}
	return errors.Join(err, out.Close())
}

// reaches tells whether files can be copied from a path.
func (c *sinkConfig) reaches(path string) error {
	switch {
	case strings.HasPrefix(path, baseOf(c.from)+"/"):
		return nil
	case strings.Contains(path, "://"):
		return fmt.Errorf("it stands for %s, and the sink has no account there: name the server and the account, as in files.WholeFrom", path)
	}
	return errors.New("it stands for no file: a source of whole files gives such rows, and where several are made one they are none any more")
}

// take copies a whole file.
func (c *sinkConfig) take(from string, info fs.FileInfo, to string) error {
	if _, here := c.from.(local); here && c.plain() {
		return c.disk.Take(from, to)
	}
	in, err := c.from.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	if !c.plain() {
		return c.compress(in, to)
	}
	err = write(c.disk, to, in)
	if _, here := c.disk.(local); here && err == nil {
		err = os.Chtimes(to, info.ModTime(), info.ModTime())
	}
	return err
}

// copyWhole copies a file to where the commit finds it.
func (w *writer) copyWhole(path, to string) error {
	before, err := w.cfg.from.Stat(path)
	if err != nil {
		return fmt.Errorf("a file was to be moved as a whole (the source and the sink must see the same folders): %w", err)
	}
	name := w.files.pendingName(".tmp")
	pending := filepath.Join(w.cfg.folder, name)
	if err := w.cfg.take(path, before, pending); err != nil {
		return err
	}
	if after, err := w.cfg.from.Stat(path); err != nil || after.Size() != before.Size() || !after.ModTime().Equal(before.ModTime()) {
		return errors.Join(fmt.Errorf("%s was written while it was copied: put files there whole, by renaming them", path), err, w.cfg.disk.Remove(pending))
	}
	w.files.done = append(w.files.done, handle{From: name, To: to, Rows: 1, Whole: true})
	return w.cfg.setMode(name)
}

// secondName is the name of a whole file whose own is taken.
func secondName(pending, to string) string {
	ext := filepath.Ext(to)
	return strings.TrimSuffix(to, ext) + "-" + shortID(pending) + ext
}

// placeWhole gives a file its name, or another where that is taken, and returns it. It may have been
// done before.
func placeWhole(d disk, from, to string) (string, error) {
	if store, ok := d.(*objects); ok {
		return store.placeWhole(from, to)
	}
	now, err := d.Stat(from)
	for _, name := range []string{to, secondName(from, to)} {
		if err != nil {
			if _, e := d.Stat(name); e == nil && name != to {
				return name, nil
			}
			continue
		}
		switch was, e := d.Stat(name); {
		case errors.Is(e, fs.ErrNotExist):
			return name, d.Rename(from, name)
		case e != nil:
			return name, e
		case os.SameFile(was, now):
			return name, d.Remove(from)
		}
	}
	return to, err
}
