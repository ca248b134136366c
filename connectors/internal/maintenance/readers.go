package maintenance

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake"
)

const (
	// ReadersDir is the folder of a table in which jobs note how far they have read it. Delta ignores such folders.
	ReadersDir = "_weir_readers/"
	// RenewEvery is how often a running reader writes its note although it has not moved.
	RenewEvery = 6 * time.Hour
	// noteLasts lets a reader be stopped for 7 days, however long before its stop it renewed its note.
	noteLasts = 7*24*time.Hour + RenewEvery
)

// A Note is the content of a file in ReadersDir.
type Note struct {
	Version int64 `json:"version"` // the first that is still to be read; the one before it stays readable
}

// FirstUnread returns the first version that some job has yet to read, or next if that is lower.
func FirstUnread(ctx context.Context, store deltalake.Store, next int64, now time.Time) (int64, error) {
	if err := EachNote(ctx, store, now, func(_ string, note Note) { next = min(next, note.Version) }); err != nil {
		return 0, err
	}
	return next, nil
}

// EachNote calls f for the notes that have not expired, with the names of their folders.
func EachNote(ctx context.Context, store deltalake.Store, now time.Time, f func(reader string, note Note)) error {
	for info, err := range store.List(ctx, ReadersDir, "") {
		if err != nil {
			return err
		}
		if now.Sub(info.Modified) > noteLasts || strings.Contains(info.Path[len(ReadersDir):], "/start-") {
			continue
		}
		text, err := store.Get(ctx, info.Path)
		if errors.Is(err, deltalake.ErrNotFound) {
			continue
		}
		var note Note
		if err == nil {
			err = json.Unmarshal(text, &note)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", info.Path, err)
		}
		f(path.Dir(info.Path[len(ReadersDir):]), note)
	}
	return nil
}
