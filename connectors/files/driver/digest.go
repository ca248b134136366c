package driver

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"time"

	"github.com/weirstream/weir/connectors/internal/samefile"
	"github.com/weirstream/weir/formats/textfile"
	"github.com/weirstream/weir/stream/spi"
)

// A source that keeps its files cannot take back the rows that it has read. So it proves that a file which has changed
// still has them, by the digest of what was read. A file that was touched, sent again as it was, or appended to passes.
// Any other one stops the job.
//
// Invariant: from the listing that shows the change until that proof, a file that was read keeps its position in
// checkpoints. A restored job therefore finds the change again, and goes on if the file was put back or removed.

// A digest is the CRC-32 of the first n bytes of a file's text, or of the file itself where positions count rows.
// Nothing is known if n is 0.
type digest struct {
	n   int64
	sum uint32
}

func (d digest) with(data []byte) digest {
	return digest{d.n + int64(len(data)), crc32.Update(d.sum, crc32.IEEETable, data)}
}

// Write extends the digest.
func (d *digest) Write(data []byte) (int, error) {
	*d = d.with(data)
	return len(data), nil
}

// A proof is what a split knows about the content of its file.
type proof struct {
	handedOut digest // of the chunks that were handed out whole
	ofHead    []byte // what was handed out of the next one
	queued    digest // of the text before the split's from

	changed   bool          // the file was written, and has not been compared since
	unproven  bool          // it was overwritten, and there is no digest to compare it with
	adopts    bool          // the next visit only makes the digest that the restored position lacks
	nextCheck time.Duration // until then, a file that grows is compared only by its mark
	position  []byte        // from before the change; nil once the visit may go on
	finished  bool          // that position is at the end of the file
}

// checkedPerSecond bounds the bytes of a growing file that are read again, on average.
const checkedPerSecond = 1 << 20

var errShort = errors.New("the file is shorter than what was read of it")

// proves reports whether the reader keeps digests.
func (r *reader) proves() bool { return r.after == afterKeep && !r.repeats && r.content != wholeFormat }

// addToDigest is called with the text of each record that is queued.
func (v *visit) addToDigest(text []byte) {
	if v.proves() {
		v.digest = v.digest.with(text)
	}
}

// needsVisit takes the stamp of a kept file from a listing, and reports whether there is something to read or to
// compare. The caller holds mu.
func (r *reader) needsVisit(s *split, now stamp, replaced, rested bool) bool {
	differs := replaced || !now.equal(s.stamp)
	if differs && s.stamp == (stamp{size: now.size}) && !replaced && s.proof.queued.n == 0 { // the position had no stamp
		s.stamp, differs = now, false
	}
	if r.content == wholeFormat {
		return r.wholeNeedsVisit(s, now, replaced) || rested
	}
	p := &s.proof
	due := p.changed && !s.pending && r.clock.Monotonic() >= p.nextCheck
	if !differs && !rested && !due && !p.adopts {
		return false
	}
	if p.position == nil && s.done && s.from > 0 {
		p.position, p.finished = r.position(s), !s.pending
	}
	if differs {
		writing, _ := r.disk.Writing(s.path) // an append changes the time before the size
		p.unproven = p.queued.n == 0 && now.overwrites(s.stamp) && !writing
		p.changed, p.adopts, s.stamp = true, false, now
	}
	return true
}

// proveText checks the text before the visit's position. It leaves the text at the first record if none was read.
func (v *visit) proveText() error {
	s, form := v.split, v.rows.form
	read := s.proof.queued
	switch {
	case read.n == 0 && s.from <= form.Body: // no record was read
		if form.Body == 0 {
			return nil
		}
		if err := v.text.SeekTo(0); err != nil {
			return err
		}
		_, err := io.CopyN(&v.digest, v.text, form.Body)
		return err
	case read.n > 0 && !v.suspect:
		v.digest = read
		return nil
	case read.n > 0 && v.text.Plain && v.size > s.size && !v.isOtherFile() && v.clock.Monotonic() < s.proof.nextCheck:
		v.digest, v.postponed = read, true
		return nil
	}
	if err := v.text.SeekTo(0); err != nil {
		return err
	}
	return v.compareDigest(v.text, s.from)
}

// proveBytes checks a file whose positions count rows, and extends the digest to all of it.
func (v *visit) proveBytes(file textfile.File) error {
	info, err := file.Stat()
	if err != nil {
		return err
	}
	v.size = info.Size()
	all := io.NewSectionReader(file, 0, v.size)
	if v.split.from > 0 {
		if err := v.compareDigest(all, v.split.proof.queued.n); err != nil {
			return err
		}
	}
	_, err = io.Copy(&v.digest, all)
	return err
}

// compareDigest adds the next n bytes to the visit's digest, which must then be that of the split, if it has one.
func (v *visit) compareDigest(from io.Reader, n int64) error {
	p := &v.split.proof
	_, err := io.CopyN(&v.digest, from, n)
	switch {
	case p.unproven:
		return errAnew
	case errors.Is(err, io.EOF), errors.Is(err, textfile.ErrCut):
		return errShort
	case err == nil && p.queued.n > 0 && v.digest != p.queued:
		return errAnew
	}
	return err
}

// isOtherFile reports whether the file that was opened is known not to be the one that was read.
func (v *visit) isOtherFile() bool { return v.opened.Born != 0 && v.opened != v.split.id }

// proved notes that the file has what was read of it. It reports whether the visit had no other purpose.
func (v *visit) proved() (only bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	s, p := v.split, &v.split.proof
	v.takeFile(v.opened)
	if v.suspect && !v.postponed {
		p.nextCheck = v.clock.Monotonic() + time.Duration(s.from/checkedPerSecond)*time.Second
	}
	only = p.adopts
	p.changed, p.unproven, p.adopts, p.position = v.postponed, false, false, nil
	v.suspect, v.before = false, s.before
	return only
}

// takeFile lets a kept file take the place of the one that had its name. The caller holds mu.
func (v *visit) takeFile(id samefile.ID) {
	if s := v.split; id.Born != 0 && id != s.id {
		v.claims.Drop(s.id)
		s.id = id
		v.claim(s)
	}
}

// replacedError stops the job because of the visit's file.
func (v *visit) replacedError() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	others := ""
	if p := v.split.proof; p.position != nil && p.finished {
		others = "to add them, copy the file to a new name, remove it, and start the job again; "
	}
	return fmt.Errorf("%s no longer has the records that were read from it: to have its new records in place of the old "+
		"ones, run weir rebuild TABLE --lose-history TABLE; %sto ignore them, put the old file back, and start the job "+
		"again: %w", v.path, others, spi.ErrStop)
}

// keepRemoved ends the visit of a changed file that is gone, and reports whether all of it had been read before.
func (r *reader) keepRemoved(s *split) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s.proof.position == nil || !s.proof.finished {
		return false
	}
	s.queued, s.done, s.pending = false, true, false
	return true
}

// restoreProof gives a kept file what its position has. now is the file, if it was begun and not finished.
func (r *reader) restoreProof(s *split, at position, now fs.FileInfo) {
	p := &s.proof
	if ofText := at.Digested == at.Next; ofText == r.countsRows() { // a Go job has taken over from a flow, or the reverse
		at.Digested, at.Digest = 0, 0
	}
	p.handedOut = digest{at.Digested, at.Digest}
	p.queued = p.handedOut
	// An ETag proves as much, without a download.
	p.adopts = r.proves() && s.done && s.from > 0 && at.Digested == 0 && at.Tag == 0
	if now == nil {
		return
	}
	was := s.stamp
	s.stamp = stampOf(now)
	if r.content == wholeFormat {
		p.changed = s.stamp.size != was.size || s.stamp.overwrites(was)
		return
	}
	p.changed = (at.Digested > 0 || cmp.Or(was.mod, int64(was.tag)) != 0) && (!s.stamp.equal(was) || r.replaced(s.path, s.id))
}
