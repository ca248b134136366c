package packs

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/objstore"
)

// An unansweringStore loses the answer to each PutIfAbsent, which has taken effect or not.
type unansweringStore struct {
	objstore.Store
	stores bool
	puts   int
}

func (s *unansweringStore) PutIfAbsent(ctx context.Context, key string, body io.Reader, size int64) error {
	s.puts++
	if s.stores {
		return errors.Join(objstore.ErrAmbiguous, s.Store.PutIfAbsent(ctx, key, body, size))
	}
	return objstore.ErrAmbiguous
}

// A pack that the store has is not sent again, and a lost answer is an error only if the pack is not there.
func TestPutByChecksum(t *testing.T) {
	folder, err := objstore.OpenFolder(t.TempDir(), objstore.FolderOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer folder.Close()
	s := &unansweringStore{Store: folder}
	put := func() error { return PutByChecksum(t.Context(), s, "sum", strings.NewReader("pack"), -1) }
	if err := put(); !errors.Is(err, objstore.ErrAmbiguous) {
		t.Errorf("a pack that was not stored: error %v", err)
	}
	s.stores = true
	if err := errors.Join(put(), put()); err != nil || s.puts != 2 {
		t.Errorf("error %v after %d uploads, want none after 2", err, s.puts)
	}
}

// A pack that is submitted again counts as new, so that another cluster on the store does not delete it.
func TestOldPackIsRenewed(t *testing.T) {
	now := time.Now().Add(-KeptFor)
	store := objstore.NewMem(func() time.Time { return now })
	for range 2 {
		if err := PutByChecksum(t.Context(), store, "sum", strings.NewReader("pack"), -1); err != nil {
			t.Fatal(err)
		}
		if info, err := store.Stat(t.Context(), "sum"); err != nil || !info.ModTime.Equal(now) {
			t.Errorf("the pack is of %v, want %v: %v", info.ModTime, now, err)
		}
		now = time.Now()
	}
}
