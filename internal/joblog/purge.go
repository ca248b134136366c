package joblog

import (
	"bytes"
	"context"
	"errors"
	"path"
	"regexp"

	"github.com/weirstream/weir/internal/objstore"
)

var lineHead = regexp.MustCompile(`^time=\S+ level=\S+ node=.*? attempt=\d+ `)

// Purge replaces the messages that match in all logs but those in the folders to skip, and counts them. Lines keep
// their numbers. The lines of a job's current attempt may be written again.
func Purge(
	ctx context.Context, store objstore.Store, skip map[string]bool, matches func([]byte) bool,
) (count int64, _ error) {
	all, err := list(ctx, store, root)
	if err != nil {
		return 0, err
	}
	for _, s := range all {
		if skip[path.Dir(s.Key)] {
			continue
		}
		text, err := objstore.ReadAll(ctx, store, s.Key)
		if err != nil && !errors.Is(err, objstore.ErrNotFound) {
			return count, err
		}
		var kept []byte
		for line := range bytes.Lines(text) {
			head := lineHead.Find(line)
			message := line[len(head):]
			if matches(message) {
				message = []byte("msg=[erased]\n")
				count++
			}
			kept = append(append(kept, head...), message...)
		}
		if !bytes.Equal(kept, text) {
			if err := objstore.PutBytes(ctx, store, s.Key, kept); err != nil {
				return count, err
			}
		}
	}
	return count, nil
}
