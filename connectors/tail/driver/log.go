package driver

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/weirstream/weir/connectors/internal/samefile"
	"github.com/weirstream/weir/internal/clock"
)

const (
	chunkBytes = 256 << 10
	// rested is how long nothing may have come to a part that was rotated before the next one is read:
	// programs write on for a moment until they open the new file. See left.
	rested = 2 * time.Second
	// forgotten is the same until it is no longer looked at.
	forgotten = 5 * time.Minute
)

// A log is one split.
type log struct {
	name  string
	at    int     // in the reader's logs
	parts []*part // the reading goroutine's own
	since int64   // when the last of those that were rotated was written, microseconds

	// The reader's mu guards the rest.
	open   []*part // with places that a checkpoint needs
	queued int     // chunks that Poll did not give
	past   int64   // when the last one was written that was cut and has no copy: copies that are older were read in it
	looked bool    // all that was there was read once
}

// step reads what is new of a log. After errMoving it goes on with the next step.
func (r *reader) step(l *log) error {
	if err := r.goOn(l); err != nil {
		return err
	}
	for i := 0; i < len(l.parts); i++ {
		p := l.parts[i]
		for {
			more, err := r.advance(l, p)
			if err != nil {
				return err
			}
			if !more {
				break
			}
			p.idle, p.sent = r.clock.Monotonic(), false
		}
		if !p.over {
			if more, err := r.rotated(l, p); err != nil || !more {
				return err
			}
			i-- // it may have got more before it was renamed, or be read on in its copy
			continue
		}
		switch idle := r.clock.Monotonic() - p.idle; {
		case idle < rested && !r.left(l, i):
			return nil
		case !p.sent && i+1 < len(l.parts) && r.uncut(l, p, l.parts[i+1]):
			if err := r.goBehind(l, i); err != nil {
				return err
			}
			i--
		case !p.sent:
			if err := r.rest(l, p); err != nil {
				return err
			}
		case idle >= forgotten && i < len(l.parts)-1: // the last tells which parts are older
			l.parts = append(l.parts[:i:i], l.parts[i+1:]...)
			p.close()
			if err := r.put(&chunk{log: l, part: p, gone: true}); err != nil {
				return err
			}
			i--
		}
	}
	return nil
}

// left reports whether nobody writes to a rotated part any more: the one behind it was rotated, too, and it has rested.
func (r *reader) left(l *log, i int) bool {
	if i+1 == len(l.parts) {
		return false
	}
	next := l.parts[i+1]
	return (next.over || !next.named(l.name)) && r.clock.Now().UnixMicro()-l.parts[i].written() >= rested.Microseconds()
}

// begin adds the file that has the log's name now, if there is one, where that is asked for behind its
// older parts from the first on that is among names.
func (r *reader) begin(l *log, names []string) error {
	if r.start == "oldest" {
		all, err := r.openSteady(l.name)
		if err != nil {
			return err
		}
		defer all.close()
		for _, p := range slices.Clone(all.older) {
			if slices.ContainsFunc(names, p.named) {
				break
			}
			all.take(p)
			p.close()
		}
		l.since = 0
		r.follow(l, &all)
		return nil
	}
	p, err := openPart(l.name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil && r.start == "end" {
		err = p.toEnd()
	}
	if err == nil {
		r.add(l, p)
	}
	return err
}

func (r *reader) add(l *log, p *part) {
	p.idle = r.clock.Monotonic()
	r.claims.Take(p.id, samefile.Claim{Index: r.env.Index, Path: l.name})
	l.parts = append(l.parts, p)
	r.mu.Lock()
	l.open = append(l.open, p)
	r.mu.Unlock()
}

// toEnd goes behind the last whole line.
func (p *part) toEnd() error {
	info, err := p.file.Stat()
	if err != nil {
		return err
	}
	for end := info.Size(); end > 0; {
		b := make([]byte, min(end, chunkBytes))
		n, err := p.readAt(b, end-int64(len(b)))
		if err != nil {
			return err
		}
		if i := bytes.LastIndexByte(b[:n], '\n'); i >= 0 {
			p.from, p.recent = end-int64(len(b))+int64(i)+1, tailOf(nil, b[:i+1])
			p.at = placeBehind(p.recent, p.from, 0, p.mod, p.id)
			return nil
		}
		end -= int64(len(b))
	}
	return nil
}

// rotated looks whether the log goes on in another file by now.
func (r *reader) rotated(l *log, p *part) (is bool, err error) {
	_, cut, err := p.news(1)
	if err != nil {
		return false, err
	}
	if !cut {
		if p.named(l.name) {
			return false, nil
		}
		l.since = p.written()
	}
	all, err := openAll(l.name)
	if err != nil {
		return false, err
	}
	defer all.close()
	if cut && !r.copied(l, p, &all) {
		return true, r.replace(l, p, &all)
	}
	if !cut && all.now == nil && !slices.ContainsFunc(all.older, func(q *part) bool { return l.follows(q) }) {
		return false, nil // until there is a new one
	}
	p.over, p.idle = true, r.clock.Monotonic()
	r.follow(l, &all)
	return true, nil
}

// replace ends a part that was cut and has no copy: its file is another part now, whatever its name is.
func (r *reader) replace(l *log, p *part, all *family) error {
	l.parts = slices.DeleteFunc(l.parts, func(q *part) bool { return q == p })
	n, past := len(l.parts), l.since
	if r.follow(l, all); len(l.parts) == n { // the last tells which parts are older
		p.over, p.idle = true, r.clock.Monotonic()
		l.parts = append(l.parts, p)
		return nil
	}
	p.close()
	return r.put(&chunk{log: l, part: p, gone: true, past: past})
}

// goOn looks for what came behind a log whose last part was rotated, or that had none.
func (r *reader) goOn(l *log) error {
	n := len(l.parts)
	if n > 0 && !l.parts[n-1].over {
		return nil
	}
	all, err := openAll(l.name)
	if errors.Is(err, errMoving) {
		return nil
	}
	if err != nil {
		return err
	}
	defer all.close()
	r.follow(l, &all)
	return nil
}

// copied lets a part that was cut go on in its copy, if there is one.
func (r *reader) copied(l *log, p *part, all *family) bool {
	l.since = p.mod
	now := all.now
	all.now = nil // which is what was cut
	c := all.found(placeBehind(p.recent, p.from, p.line, p.mod, samefile.ID{}))
	if all.now = now; c != nil {
		all.take(c)
		p.file.Close()
		p.file, p.id, p.packed, p.first, p.mod = c.file, c.id, c.packed, c.first, c.mod
		p.cut, l.since = false, c.written()
		return true
	}
	if p.from > 0 {
		r.env.Log.Warn("tail source: a log was cut and has no copy: lines that it got just before are gone", "log", l.name, "after line", p.line)
	}
	return false
}

// follow adds the parts that a log was since its last one, and the one that it is now.
func (r *reader) follow(l *log, all *family) {
	for _, p := range slices.Clone(all.older) {
		if (l.follows(p) || l.followsByName(p, all)) && (all.now == nil || !all.now.same(p)) {
			all.take(p)
			p.over, l.since = true, p.written()
			r.add(l, p)
		}
	}
	if p := all.now; p != nil {
		all.take(p)
		if p = r.adopt(l, p); p != nil {
			r.add(l, p)
		}
	}
}

// same reports whether two parts are one file.
func (p *part) same(q *part) bool {
	info, err := q.file.Stat()
	return err == nil && p.is(info)
}

// follows reports whether a file that the log was is newer than those that are known.
func (l *log) follows(q *part) bool {
	return q.written() > l.since && !slices.ContainsFunc(l.parts, func(p *part) bool { return p.same(q) })
}

// followsByName reports whether a file has the time of the newest known parts, and its name puts it after all of them.
// Equal times come from coarse clocks, and from copying a folder of logs.
func (l *log) followsByName(q *part, all *family) (follows bool) {
	if q.written() != l.since {
		return false
	}
	earlier := all.order[:slices.Index(all.order, q)]
	for _, p := range l.parts {
		if p.written() == l.since {
			if follows = slices.ContainsFunc(earlier, p.same); !follows {
				return false
			}
		}
	}
	return follows
}

// copiedSince reports whether a part, of which nothing was read, was copied and cut since it was opened: its copy is
// newer than what it had then, and not newer than what it has now.
func (l *log) copiedSince(p *part) (bool, error) {
	older, err := olderParts(l.name)
	if err != nil {
		return false, err
	}
	for _, name := range older {
		info, err := os.Stat(name)
		if err != nil {
			return false, errMoving
		}
		if at := info.ModTime().UnixMicro(); at > max(p.opened, l.since) && at <= p.written() && !slices.ContainsFunc(l.parts, func(p *part) bool { return p.is(info) }) {
			return true, nil
		}
	}
	return false, nil
}

// openSteady is openAll when no file is getting another name.
func (r *reader) openSteady(log string) (all family, err error) {
	for range 100 { // rotating a log takes a moment
		if all, err = openAll(log); !errors.Is(err, errMoving) {
			break
		}
		if err := clock.Sleep(context.Background(), r.clock, 10*time.Millisecond); err != nil {
			return all, err
		}
	}
	return all, err
}

// resume finds the parts that a checkpoint had been reading, under the names that they have now.
func (r *reader) resume(l *log, places []place, past int64) error {
	all, err := r.openSteady(l.name)
	if err != nil {
		return err
	}
	defer all.close()
	if len(places) > 0 {
		l.since = places[0].Mod - 1 // if nothing of it was read
	}
	for _, at := range places {
		if at.Next == 0 { // it is found again by its time
			continue
		}
		if p := all.found(at); p != nil {
			p.over, l.since = p != all.now, p.written()
			all.take(p)
			r.add(l, p)
			continue
		}
		past = max(past, at.Mod)
		if l.since = at.Mod; !at.Done {
			r.env.Log.Warn("tail source: a log was rotated before it was read to its end, and was then deleted, or compressed "+
				"with something other than gzip, zstd or bzip2: its later lines are lost", "log", l.name, "line", at.Line)
		}
	}
	l.past = past
	l.since = max(l.since, past)
	if n := len(l.parts); n == 0 || l.parts[n-1].over {
		r.follow(l, &all)
	}
	return nil
}
