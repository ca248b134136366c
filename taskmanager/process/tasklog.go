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

// A taskLog puts what a process prints into objects of the store, whole lines soon after they
// came. Of a long output it keeps the beginning and the end. It is an io.Writer.
type taskLog struct {
	store                objstore.Store
	dir                  string
	hide                 func(string) string
	headLimit, tailLimit int // bytes that are kept of the beginning and of the end
	wake                 chan struct{}
	done                 chan error

	// Only run uses these.
	next      int        // the number of the next piece
	gapKey    string     // the key between the beginning and the end, once the beginning is full
	gapNoted  bool       // the object at gap says that output is missing
	tail      []logPiece // the pieces behind gap, the oldest first
	tailBytes int

	mu      sync.Mutex
	room    sync.Cond
	buf     []byte
	line    string // the last that says something
	taken   int    // bytes that have left buf for the store
	dropped bool   // output was dropped from buf, so the pieces of tail no longer lead up to it
	ended   bool
}

// A logPiece is one object of a log.
type logPiece struct {
	key  string
	size int
}

const (
	minLogPause    = time.Second // after which a line is in the store at the latest, at first
	maxLogPause    = 10 * time.Second
	logChunk       = 256 << 10
	logHead        = 56 << 20
	logTail        = 8 << 20
	maxSecretBytes = 8 << 10 // the longest secret that is masked where a very long line is cut
)

func newTaskLog(store objstore.Store, dir string, hide func(string) string, head, end int) *taskLog {
	l := &taskLog{store: store, dir: dir, hide: hide, headLimit: head, tailLimit: end, wake: make(chan struct{}, 1), done: make(chan error, 1)}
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
	if l.taken >= l.headLimit && len(l.buf) > 2*l.tailLimit { // past the beginning, the store does not slow the task down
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

// hasWord is a line that says something: not the place of a fault in a line of code.
var hasWord = regexp.MustCompile(`[A-Za-z]{3}`)

// lastLine returns the last line that says something, or the last that weir itself said.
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

// Close returns when all is in the store.
func (l *taskLog) Close() error {
	l.mu.Lock()
	l.ended = true
	l.mu.Unlock()
	close(l.wake)
	return <-l.done
}

// run writes chunks until Close. A store that fails does not hold the process up for long.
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

// takeChunk returns whole lines, and at the end all. inTail says that they come after the beginning of the log,
// and cut that output is missing before them.
func (l *taskLog) takeChunk(all bool) (chunk []byte, inTail, cut bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := min(len(l.buf), logChunk)
	switch i := bytes.LastIndexByte(l.buf[:n], '\n'); {
	case i >= 0:
		n = i + 1
	case all || len(l.buf) >= logChunk+maxSecretBytes: // a line that is longer is cut
		n = l.safeSplit(n)
	default:
		return nil, false, false
	}
	chunk, inTail, cut = l.buf[:n:n], l.taken >= l.headLimit, l.dropped
	l.buf, l.taken, l.dropped = l.buf[n:], l.taken+n, false
	l.room.Broadcast()
	return chunk, inTail, cut
}

// safeSplit returns a position in buf, at or shortly before another, that is not in the middle of a secret.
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

// storeChunk stores the next piece. Behind the beginning of the log, it deletes those that are no longer its end.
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
		err = cmp.Or(err, l.put(l.gapKey, fmt.Sprintf("\n[output is missing here: a log keeps its first %d MiB and its last %d MiB]\n", l.headLimit>>20, l.tailLimit>>20)))
	}
	return err
}

// newKey returns the key of the next piece. Keys sort in the order of the pieces.
func (l *taskLog) newKey() string {
	n := l.next
	l.next++
	if n >= 999_999 {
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
