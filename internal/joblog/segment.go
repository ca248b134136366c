package joblog

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/objstore"
)

const (
	root = "logs/"

	// A job's log has at most maxSegments objects of at most segmentBytes, which makes 32 MiB.
	segmentBytes = 64 << 10
	maxSegments  = 512
)

// Folder returns where the log of a job is in the store. The time tells it from a job of the same id in another
// cluster.
func Folder(id dataflow.JobID, submitted time.Time) string {
	return fmt.Sprintf("%s%s-%d", root, id, submitted.UnixMicro())
}

// A segment is an object with consecutive lines of one writer.
type segment struct {
	objstore.Info
	writer string
	first  int64 // the number of its first line among those of the writer, from 0
	node   string
}

var segmentName = regexp.MustCompile(`^([0-9A-Z]{10})-(\d{12})-(.*)\.log$`)

// parseSegment reports false for an object that is no segment.
func parseSegment(info objstore.Info) (segment, bool) {
	m := segmentName.FindStringSubmatch(path.Base(info.Key))
	if m == nil {
		return segment{}, false
	}
	first, _ := strconv.ParseInt(m[2], 10, 64) // twelve digits
	node, err := url.PathUnescape(m[3])
	return segment{info, m[1], first, node}, err == nil
}

// list returns the segments below a prefix, those of each writer together and in order.
func list(ctx context.Context, store objstore.Store, prefix string) (all []segment, err error) {
	for info, err := range objstore.All(ctx, store, prefix, "") {
		if err != nil {
			return nil, err
		}
		if s, ok := parseSegment(info); ok {
			all = append(all, s)
		}
	}
	return all, nil
}

// A writer stores the lines of one process about one job. It replaces its newest segment with a longer one until that
// is full, so the number of objects does not depend on how often it writes.
type writer struct {
	store            objstore.Store
	folder, id, node string

	lines  int64   // ever appended
	drafts []draft // the last is the newest segment, and those before it are not stored yet
	grown  bool    // the folder has a new segment since it was trimmed

	attempt dataflow.Attempt // the highest so far
	closed  bool             // the newest segment takes no more lines
}

type draft struct {
	first  int64
	text   []byte
	stored bool
}

func newWriter(store objstore.Store, folder, node string) *writer {
	return &writer{store: store, folder: folder, id: rand.Text()[:10], node: node}
}

// enter gives a new attempt a new segment, so that no write brings back what Purge has removed from earlier ones.
func (w *writer) enter(attempt dataflow.Attempt) {
	if attempt > w.attempt {
		w.attempt, w.closed = attempt, true
	}
}

func (w *writer) append(line string) {
	if n := len(w.drafts); n == 0 || w.closed || len(w.drafts[n-1].text)+len(line) > segmentBytes {
		w.drafts, w.grown, w.closed = append(w.drafts, draft{first: w.lines}), true, false
	}
	d := &w.drafts[len(w.drafts)-1]
	d.text, d.stored = append(d.text, line...), false
	w.lines++
}

// sync stores what was appended. After an error it may be called again.
func (w *writer) sync(ctx context.Context) error {
	for len(w.drafts) > 0 {
		if d := &w.drafts[0]; !d.stored {
			key := fmt.Sprintf("%s/%s-%012d-%s.log", w.folder, w.id, d.first, url.PathEscape(w.node))
			if err := objstore.PutBytes(ctx, w.store, key, d.text); err != nil {
				return err
			}
			d.stored = true
		}
		if len(w.drafts) == 1 {
			break
		}
		w.drafts = slices.Delete(w.drafts, 0, 1)
	}
	if w.grown {
		if err := w.trim(ctx); err != nil {
			return err
		}
		w.grown = false
	}
	return nil
}

// trim deletes the oldest segments of a log that has too many. The last two of each writer go last, so that one node's
// flood does not push out the job manager's lines, or the crash of another node.
func (w *writer) trim(ctx context.Context) error {
	all, err := list(ctx, w.store, w.folder+"/")
	if err != nil || len(all) <= maxSegments {
		return err
	}
	var old, recent []segment
	for i, s := range all {
		if i+2 < len(all) && all[i+2].writer == s.writer {
			old = append(old, s)
		} else {
			recent = append(recent, s)
		}
	}
	byAge := func(a, b segment) int { return cmp.Or(a.ModTime.Compare(b.ModTime), strings.Compare(a.Key, b.Key)) }
	slices.SortFunc(old, byAge)
	slices.SortFunc(recent, byAge)
	for _, s := range append(old, recent...)[:len(all)-maxSegments] {
		if err := w.store.Delete(ctx, s.Key); err != nil {
			return err
		}
	}
	return nil
}

// Expire deletes the logs that nobody has written to since before, except those in the folders to keep.
func Expire(ctx context.Context, store objstore.Store, keep map[string]bool, before time.Time) error {
	all, err := list(ctx, store, root)
	if err != nil {
		return err
	}
	written := map[string]bool{}
	for _, s := range all {
		if !s.ModTime.Before(before) {
			written[path.Dir(s.Key)] = true
		}
	}
	for _, s := range all {
		if folder := path.Dir(s.Key); !keep[folder] && !written[folder] {
			if err := store.Delete(ctx, s.Key); err != nil {
				return err
			}
		}
	}
	return nil
}
