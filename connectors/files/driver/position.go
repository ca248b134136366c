package driver

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/textfile"
	"github.com/weirstream/weir/internal/landing"
	"github.com/weirstream/weir/internal/migrate"
	"github.com/weirstream/weir/stream/spi"
)

// A position is a split's place in a savepoint.
type position struct {
	Next int64 `json:"next"`           // offset behind the last record
	Size int64 `json:"size"`           // bytes of the file
	Line int64 `json:"line"`           // lines before Next, plus 1
	Text bool  `json:"text"`           // always set: see migrate.FilesPosition
	Done bool  `json:"done"`           // nothing was left
	More bool  `json:"more,omitempty"` // the job was looking for more files
	Mod  int64 `json:"mod,omitempty"`  // when the file was written last, of one that goes away when it was read
	Held bool  `json:"held,omitempty"` // that one was perhaps still being written, and did not go by this checkpoint
	// Damaged says that a part could not be read, so the file must not be deleted.
	Damaged bool `json:"damaged,omitempty"`
	// Decoded says that Next counts text in UTF-8 although the rows are bytes.
	Decoded bool `json:"decoded,omitempty"`
	// Pass is reader.lastPass.
	Pass int64 `json:"pass,omitempty"`
	// Listed and Tag are from the stamp of a file that is kept.
	Listed int64  `json:"listed,omitempty"`
	Tag    uint32 `json:"tag,omitempty"`
	// Resent says that the file was overwritten, so it no longer has the records that were read.
	Resent bool `json:"resent,omitempty"`
	// The file, whatever its name is.
	File uint64 `json:"file,omitempty"`
	Born int64  `json:"born,omitempty"`
	// What stood before Next then: the length of a piece, and its checksum.
	Of  int    `json:"of"`
	Sum uint32 `json:"sum"`
	// The digest of what was read of a kept file.
	Digested int64  `json:"digested,omitempty"`
	Digest   uint32 `json:"digest,omitempty"`
}

// restore takes the files that this subtask owns; all are known.
func (r *reader) restore(states []dataflow.SplitState) error {
	names := r.names(states)
	for i, st := range states {
		path, owned := cmp.Or(names[i], st.Split), spi.OwnsSplit(st.Split, 0, r.env.Index, r.env.Parallelism)
		stored, err := migrate.FilesPosition(st.Position, r.restoredFile(path, owned))
		if err != nil {
			return fmt.Errorf("%s: cannot resume within %s: %w", sourceWho, path, err)
		}
		var p position
		err = json.Unmarshal(stored, &p)
		if p.Next == withinRows && r.countsRows() {
			p.Next = p.Line - 1
		}
		if err != nil || p.Next < 0 || p.Line < 1 || !p.Text {
			return fmt.Errorf("%s: restored state of split %q is damaged: %q", sourceWho, st.Split, st.Position)
		}
		r.lastPass = max(r.lastPass, p.Pass)
		if !owned {
			continue
		}
		if r.hiddenFolder(st.Split) != "" { // an older release took it, and it must be neither read nor deleted
			continue
		}
		if names[i] == "" {
			r.env.Log.Warn("files source: another file took the name of one that was read", "path", path, "read to its end", p.Done)
			continue
		}
		done, again := p.Done, false
		if done && r.after != afterKeep && p.Mod != 0 {
			info, err := r.disk.Stat(path)
			if err != nil && !errors.Is(err, fs.ErrNotExist) { // to forget the file would be to read it again
				return fmt.Errorf("%s: %w", sourceWho, err)
			}
			again = err == nil && (info.Size() != p.Size || info.ModTime().UnixNano() != p.Mod || r.replaced(path, p.id()))
			if err != nil || again && !p.Held {
				continue // it went; what is there now has its name and is new
			}
		}
		var info fs.FileInfo
		if _, inStore := r.disk.(*objects); !done && (!inStore || p.Next > 0 && r.after == afterKeep) {
			info, err = r.disk.Stat(path)
			if errors.Is(err, fs.ErrNotExist) && landing.IsUpload(path, r.path) {
				continue // an older release began it, and it is read under its final name
			}
			if err != nil {
				return fmt.Errorf("%s: a file of the checkpoint was not read to its end: %w", sourceWho, err)
			}
			compared := r.proves() && (p.Digested > 0 || p.Next == 0)                     // by its visit
			if info.Size() < p.Size && !compared && (r.after == afterKeep || p.Of == 0) { // else it was written anew at its end
				return fmt.Errorf("%s: %s had %d bytes at the checkpoint and has %d now: files must not change", sourceWho, path, p.Size, info.Size())
			}
		}
		s := &split{path: path, id: p.id(), next: p.Next, line: p.Line - 1, done: done, from: p.Next, fromLine: p.Line - 1, size: p.Size, mod: p.Mod, rests: !p.Held, since: r.clock.Monotonic(), before: mark{p.Of, p.Sum}}
		s.ended, s.damaged = s.before, p.Damaged && !again
		s.stamp, s.overwritten = stamp{p.Size, p.Listed, p.Tag}, p.Resent
		if r.after == afterKeep {
			r.restoreProof(s, p, info)
		}
		s.begun = !done && p.Next > 0 // its restored watermark is that of the rows so far
		if again {
			s.done, s.again = false, true
		}
		r.claim(s)
		r.take(s)
	}
	return nil
}

// restoredFile describes a file to the migration of its position. What is wrong with the file is left to restore and to
// the visit, which follow the policy for bad records.
func (r *reader) restoredFile(path string, owned bool) migrate.SourceFile {
	_, inStore := r.disk.(*objects)
	f := migrate.SourceFile{Decodes: r.decodes, MayGrow: r.form.Encoding != "" || r.watch > 0 && !inStore}
	f.Open = func(decode bool) (*migrate.FileText, error) {
		if !owned || r.content != "text" { // the text of other content has always been counted in the same way
			return nil, nil
		}
		file, err := r.disk.Open(path)
		var text *textfile.Text
		if err == nil {
			text, err = textfile.New(file, r.form.Encoding, r.textOptions().AnyBytes || !decode)
		}
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, textfile.ErrKind) {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		if decode {
			_, _, _ = text.Form(r.textOptions()) // only so that a JSON array is converted to lines
		}
		return &migrate.FileText{
			ReadCloser: text, Plain: text.Plain, Packed: text.Packed, SeekTo: text.SeekTo, Decoded: text.Decoded,
		}, nil
	}
	return f
}

// Snapshot returns the position in every file owned.
func (r *reader) Snapshot() []dataflow.SplitState {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.endStep()
	out := make([]dataflow.SplitState, 0, len(r.splits))
	for _, s := range r.splits {
		if !s.gone && !s.lost {
			out = append(out, dataflow.SplitState{Split: s.path, Position: r.position(s)})
		}
	}
	return out
}

func (r *reader) position(s *split) []byte {
	if s.proof.position != nil {
		return s.proof.position
	}
	text, next, goes := "", s.next, r.after != afterKeep
	if r.watch > 0 {
		text = `,"more":true`
	}
	if r.lastPass != 0 {
		text += fmt.Sprintf(`,"pass":%d`, r.lastPass)
	}
	text += `,"text":true`
	if s.damaged && goes {
		text += `,"damaged":true`
	}
	if s.overwritten && !goes {
		text += `,"resent":true`
	}
	if !goes && s.stamp.size == s.size && !s.proof.changed {
		text += fmt.Sprintf(`,"listed":%d,"tag":%d`, s.stamp.mod, s.stamp.tag)
	}
	if r.decodes {
		text += `,"decoded":true`
	}
	if s.done && !s.pending {
		text += fmt.Sprintf(`,"done":true,"of":%d,"sum":%d`, s.before.n, s.before.sum)
		if goes {
			text += fmt.Sprintf(`,"mod":%d`, s.mod)
			if !s.rests {
				text += `,"held":true`
			}
		}
	} else if r.countsRows() && next > 0 {
		next = withinRows
	} else if s.ended.n > 0 {
		text += fmt.Sprintf(`,"of":%d,"sum":%d`, s.ended.n, s.ended.sum)
	}
	if id := cmp.Or(s.of, s.id); id.Born != 0 {
		text += fmt.Sprintf(`,"file":%d,"born":%d`, id.Number, id.Born)
	}
	if d := s.proof.handedOut.with(s.proof.ofHead); d.n > 0 {
		text += fmt.Sprintf(`,"digested":%d,"digest":%d`, d.n, d.sum)
	}
	return fmt.Appendf(nil, `{"next":%d,"size":%d,"line":%d%s}`, next, s.size, s.line+1, text)
}

// limitHead drops what the head has from spi.Env.Until on, and returns how many of most rows may be handed out.
func (r *reader) limitHead(most int) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := &r.head
	until := r.env.Until[h.split.path]
	switch left := until - h.at; {
	case h.split.next >= until, left < 0, left == 0 && !h.last:
		h.split.begun = h.split.begun && !(h.last && left >= 0)
		r.head = chunk{}
		return 0
	case h.batch != nil || h.values != nil:
		return int(min(int64(most), left))
	case h.fault == nil && int64(len(h.data)) > left:
		h.data = h.data[:left]
	}
	return most
}
