package process

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
)

// This file stores the output of a scheduled task while it runs, as a sequence of numbered objects that can be read in
// key order. Of a very long output, only the head and the tail are kept:
//
//	000000 ... 000223   the head, the first headLimit bytes
//	000224              the gap: a reserved key, which gets a notice once output is dropped
//	000310 ... 000342   the tail, about the last tailLimit bytes; older chunks of it are deleted
//
// Invariants:
//   - Secrets are masked before a chunk is stored. Chunks end at line ends, and an overlong line is split where no
//     secret is, because half a secret would not be recognized.
//   - The buffer is bounded. Within the head, a slow store blocks the task's writes. After it, output is dropped
//     instead.

// A taskLog is the io.Writer for one task's output.
type taskLog struct {
	store                objstore.Store
	dir                  string
	hide                 func(string) string
	headLimit, tailLimit int // in bytes
	wake                 chan struct{}
	done                 chan error

	// Only run uses these.
	next      int        // the number of the next chunk
	gapKey    string     // reserved when the head is full
	gapNoted  bool       // the notice is stored at gapKey
	tail      []logPiece // the chunks after gapKey, the oldest first
	tailBytes int

	mu      sync.Mutex
	room    sync.Cond // signalled when buf shrinks
	buf     []byte
	line    string // the last meaningful line, for the failure reason
	taken   int    // bytes that have left buf for the store
	dropped bool   // output was dropped from buf, so the stored tail no longer leads up to it
	ended   bool
}

// A logPiece is one object of a log.
type logPiece struct {
	key  string
	size int
}

const (
	minLogPause    = time.Second      // run waits up to a quarter of its pause for more output
	maxLogPause    = 10 * time.Second // the pause grows to this with each chunk
	logChunk       = 256 << 10
	logHead        = 56 << 20
	logTail        = 8 << 20
	maxSecretBytes = 8 << 10 // the longest secret that is still masked where an overlong line is split
)

func newTaskLog(store objstore.Store, dir string, hide func(string) string, head, end int) *taskLog {
	l := &taskLog{store: store, dir: dir, hide: hide, headLimit: head, tailLimit: end, wake: make(chan struct{}, 1),
		done: make(chan error, 1)}
	l.room.L = &l.mu
	go func() { l.done <- l.run() }()
	return l
}

func (l *taskLog) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.buf) > 4*logChunk && l.taken < l.headLimit && !l.ended {
		l.room.Wait()
	}
	l.buf = append(l.buf, b...)
	// After the head, all but the newest tailLimit bytes are dropped when the store falls behind.
	if l.taken >= l.headLimit && len(l.buf) > 2*l.tailLimit {
		from := len(l.buf) - l.tailLimit
		i := bytes.LastIndexByte(l.buf[:from], '\n')
		if i >= from-l.tailLimit/2 {
			from = i + 1
		} else {
			from = l.safeSplit(from)
		}
		l.buf, l.dropped = bytes.Clone(l.buf[from:]), true
	}
	last := lastLine(b)
	if last != "" {
		l.line = last
	}
	select {
	case l.wake <- struct{}{}:
	default:
	}
	return len(b), nil
}

// hasWord matches lines with text, as opposed to markers such as the "^^^" under a line of a traceback.
var hasWord = regexp.MustCompile(`[A-Za-z]{3}`)

// lastLine returns the line near the end of b that best explains a failure: the last error message of weir itself, or
// else the last line with a word.
func lastLine(b []byte) (last string) {
	lines := strings.Split(string(b[max(0, len(b)-4000):]), "\n")
	for _, line := range slices.Backward(lines) {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "weir: ") || strings.HasPrefix(line, "weir sql: ") {
			return line
		}
		if last == "" && hasWord.MatchString(line) {
			last = line
		}
	}
	return last
}

func (l *taskLog) last() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.line
}

// Close stores the remaining output and returns the first error of the store.
func (l *taskLog) Close() error {
	l.mu.Lock()
	l.ended = true
	l.mu.Unlock()
	close(l.wake)
	return <-l.done
}

// run stores chunks until Close. A chunk that cannot be stored is skipped, so a failing store does not block the task
// for long.
func (l *taskLog) run() (err error) {
	pause := minLogPause
	for {
		_, open := <-l.wake
		if open {
			select {
			case <-l.wake: // it is closed, or more has come
			case <-clock.After(clock.Wall(), pause/4):
			}
		}
		for {
			chunk, inTail, cut := l.takeChunk(!open)
			if len(chunk) == 0 {
				break
			}
			err = cmp.Or(err, l.storeChunk(l.hide(string(chunk)), inTail, cut))
			pause = min(pause*5/4, maxLogPause)
		}
		if !open {
			return err
		}
	}
}

// takeChunk removes the next whole lines from the buffer. With all, it also takes an incomplete last line. inTail says
// that the chunk comes after the head, and cut that output was dropped before it.
func (l *taskLog) takeChunk(all bool) (chunk []byte, inTail, cut bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := min(len(l.buf), logChunk)
	switch i := bytes.LastIndexByte(l.buf[:n], '\n'); {
	case i >= 0:
		n = i + 1
	case all || len(l.buf) >= logChunk+maxSecretBytes: // enough is buffered to see a secret that spans the split
		n = l.safeSplit(n)
	default:
		return nil, false, false
	}
	chunk, inTail, cut = l.buf[:n:n], l.taken >= l.headLimit, l.dropped
	l.buf, l.taken, l.dropped = l.buf[n:], l.taken+n, false
	l.room.Broadcast()
	return chunk, inTail, cut
}

// safeSplit returns a position in buf, at or shortly before at, that is not inside a secret. A position is safe if
// masking both sides separately gives the same text as masking them together.
func (l *taskLog) safeSplit(at int) int {
	from := max(0, at-2*maxSecretBytes)
	around := string(l.buf[from:min(len(l.buf), at+maxSecretBytes)])
	whole := l.hide(around)
	for n := at; n > max(0, at-maxSecretBytes); n-- {
		if l.hide(around[:n-from])+l.hide(around[n-from:]) == whole {
			return n
		}
	}
	return at
}

// storeChunk stores the next chunk. In the tail, it deletes the chunks that are too old, or all earlier ones if output
// was dropped after them.
func (l *taskLog) storeChunk(text string, inTail, cut bool) error {
	if inTail && l.gapKey == "" {
		l.gapKey = l.newKey()
	}
	key := l.newKey()
	err := l.put(key, text)
	if !inTail {
		return err
	}
	l.tail, l.tailBytes = append(l.tail, logPiece{key, len(text)}), l.tailBytes+len(text)
	missing := cut
	for len(l.tail) > 1 && (cut || l.tailBytes-l.tail[0].size >= l.tailLimit) {
		oldest := l.tail[0]
		err = cmp.Or(err, l.retry(func(ctx context.Context) error { return l.store.Delete(ctx, oldest.key) }))
		l.tail, l.tailBytes, missing = l.tail[1:], l.tailBytes-oldest.size, true
	}
	if missing && !l.gapNoted {
		l.gapNoted = true
		err = cmp.Or(err, l.put(l.gapKey,
			fmt.Sprintf("\n[output is missing here: a log keeps its first %d MiB and its last %d MiB]\n",
				l.headLimit>>20, l.tailLimit>>20)))
	}
	return err
}

// newKey returns the key of the next piece. Keys sort in the order of the pieces.
func (l *taskLog) newKey() string {
	n := l.next
	l.next++
	if n >= 999_999 { // a seventh digit would break the order
		return fmt.Sprintf("%s/999999-%012d", l.dir, n)
	}
	return fmt.Sprintf("%s/%06d", l.dir, n)
}

func (l *taskLog) put(key, text string) error {
	return l.retry(func(ctx context.Context) error {
		return l.store.Put(ctx, key, strings.NewReader(text), int64(len(text)))
	})
}

func (l *taskLog) retry(f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	return objstore.Backoff{}.Rewrite(ctx, func() error { return f(ctx) })
}
