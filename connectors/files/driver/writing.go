package driver

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"time"

	"github.com/weirstream/weir/connectors/internal/samefile"
	"github.com/weirstream/weir/formats/textfile"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/landing"
)

// uploaded is how long a file rests before it goes where nobody can tell whether it is still being written:
// on a server, or for a file of another user.
const uploaded = 30 * time.Second

// maxVisits is how often a source that ends returns to a file whose last record stays incomplete while it grows.
const maxVisits = 4

func (local) Writing(name string) (now, known bool) { return landing.Writing(name) }

func (remote) Writing(string) (now, known bool) { return false, false }

// restNeeded returns how long a file with an incomplete end must keep its size before that end is read.
func (v *visit) restNeeded() time.Duration {
	now, known := v.disk.Writing(v.path)
	if v.endsWithObject || known && (!now || v.watch > 0) { // a watching source also waits for the writer
		return settled
	}
	return uploaded
}

// isObject reports whether a line is a whole JSON object, which no interrupted upload ends with by chance.
func isObject(line []byte) bool { return bytes.HasPrefix(line, []byte("{")) && json.Valid(line) }

// finished reports whether a source that ends may take the end of the file for the end of a record. If an earlier
// visit has left an incomplete record, it first waits until the file is closed or should have rested.
func (v *visit) finished() (bool, error) {
	for s := v.split; ; {
		now, known := v.disk.Writing(v.path)
		if known && !now {
			return true, nil
		}
		info, err := v.disk.Stat(v.path)
		switch {
		case err != nil: // opening it reports that
			return true, nil
		case !s.pending:
			return v.clock.Now().Sub(info.ModTime()) >= uploaded, nil
		case v.clock.Monotonic()-s.since >= s.rest:
			return info.Size() <= s.size, nil
		}
		if clock.Sleep(v.ctx, v.clock, fresh) != nil {
			return false, errStopped
		}
	}
}

// rests tells whether a file that was read may go: who brought it seems to have done so. since is when its
// size was found.
func (r *reader) rests(name string, info fs.FileInfo, since time.Duration) bool {
	now, known := r.disk.Writing(name)
	if now || r.watch == 0 {
		return !now
	}
	rested := r.clock.Now().Sub(info.ModTime())
	if showsUploads(r.disk) { // by a clock of its own
		rested = r.clock.Monotonic() - since
	}
	if !known {
		return rested >= uploaded
	}
	return rested >= settled
}

// identify makes the file that was opened that of the split, where files go. It tells whether that is another one
// of the same size as one that was read to its end: times may be set, and contents end alike. A longer one may
// be a later copy, and is known by its content.
func (v *visit) identify(opened textfile.File) (other bool, err error) {
	f, here := opened.(*os.File)
	if _, is := v.disk.(local); !here || !is {
		return false, nil
	}
	s := v.split
	v.opened = samefile.OfOpen(f)
	if !v.succeeds(v.opened) {
		return false, nil
	}
	info, err := f.Stat()
	return err == nil && info.Size() == s.size && (s.again || s.before.n > 0 && s.from == s.size), err
}

// succeeds lets a file take the place of the split's where files go, and tells whether it is another.
func (v *visit) succeeds(id samefile.ID) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	s := v.split
	if v.after == afterKeep || id.Born == 0 || s.id.Born == 0 || id == s.id {
		return false
	}
	v.claims.Drop(s.id)
	s.of, s.id = cmp.Or(s.of, s.id), id
	v.claim(s)
	return true
}

// anew reads a file from its beginning that has other content than when it was read, where files go.
func (v *visit) anew() error {
	s := v.split
	v.mu.Lock()
	s.from, s.fromLine, s.before, s.again = 0, 0, mark{}, false
	v.reportResent(s)
	v.mu.Unlock()
	if err := v.put(chunk{split: s}); err != nil {
		return err
	}
	return (&visit{reader: v.reader, split: s, path: v.path, final: v.final}).run()
}

var errAnew = errors.New("the file was written anew")
