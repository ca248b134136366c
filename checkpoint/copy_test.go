package checkpoint

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
)

// A slowStore answers no read or copy until a number of them are under way at once.
type slowStore struct {
	objstore.Store
	awaited int
	reached chan struct{}

	mu         sync.Mutex
	open, most int
}

func (s *slowStore) request(ctx context.Context, f func() error) error {
	s.mu.Lock()
	s.open++
	if s.open == s.awaited && s.most < s.awaited {
		close(s.reached)
	}
	s.most = max(s.most, s.open)
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.open--
	}()
	select {
	case <-s.reached:
		return f()
	case <-ctx.Done():
		return fmt.Errorf("fewer than %d requests are under way: %w", s.awaited, ctx.Err())
	}
}

func (s *slowStore) GetRange(ctx context.Context, key string, offset, length int64) (r io.ReadCloser, _ error) {
	err := s.request(ctx, func() (err error) {
		r, err = s.Store.GetRange(ctx, key, offset, length)
		return err
	})
	return r, err
}

func (s *slowStore) Copy(ctx context.Context, dst, src string) error {
	return s.request(ctx, func() error { return s.Store.Copy(ctx, dst, src) })
}

func emptyStore(t *testing.T) objstore.Store {
	store, err := objstore.Openers{}.Open(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { store.Close() })
	return store
}

// slowSource returns a checkpoint with some objects, each of which has files of the given sizes.
func slowSource(t *testing.T, awaited, objects int, sizes ...int) (*Source, *slowStore) {
	store := &slowStore{Store: emptyStore(t), awaited: awaited, reached: make(chan struct{})}
	m, random := &Manifest{Pipeline: "p", Epoch: 1, Parts: make([]dataflow.Part, 1)}, rand.NewChaCha8([32]byte{})
	for i := range objects {
		key, object := fmt.Sprint("object-", i), []byte("unlisted")
		for _, size := range sizes {
			file := make([]byte, size)
			random.Read(file)
			m.Parts[0].Files = append(m.Parts[0].Files, dataflow.FileRef{
				Object: key, Offset: int64(len(object)), Length: int64(size), CRC32C: crc32.Checksum(file, castagnoli),
			})
			object = append(object, file...)
		}
		if err := objstore.PutBytes(t.Context(), store.Store, key, object); err != nil {
			t.Fatal(err)
		}
	}
	return &Source{Objects: Objects{Store: store, Clock: clock.Wall()}, Manifest: m}, store
}

func TestCopyReadsConcurrentlyWithinBounds(t *testing.T) {
	for name, tt := range map[string]struct {
		atOnce, objects int
		sizes           []int
	}{
		"many objects": {16, 20, []int{100}},
		"many files":   {piecesAhead, 1, []int{1, 2, 3, 4, 5, 6, 7, 8, 9, 0, 10, 11}},
		"a large file": {3, 1, []int{2*pieceBytes + 1}},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			from, store := slowSource(t, tt.atOnce, tt.objects, tt.sizes...)
			to := Objects{Store: emptyStore(t)}
			copied, err := from.CopyFiles(ctx, to, "copy")
			if err != nil || store.most != tt.atOnce {
				t.Fatalf("got %v with %d reads at a time, want %d", err, store.most, tt.atOnce)
			}
			for i, f := range copied.Parts[0].Files {
				was, got, want := from.Manifest.Parts[0].Files[i], make([]byte, f.Length), make([]byte, f.Length)
				err := errors.Join(objstore.ReadAt(ctx, to.Store, f.Object, got, f.Offset),
					objstore.ReadAt(ctx, store.Store, was.Object, want, was.Offset))
				if err != nil || !bytes.Equal(got, want) {
					t.Fatalf("file %d differs: %v", i, err)
				}
			}

			// The cause of a failure is not hidden by the cancellation of the other objects.
			from.Manifest.Parts[0].Files[0].CRC32C++
			_, err = from.CopyFiles(ctx, to, "damaged")
			_, missing := objstore.ReadAll(ctx, to.Store, "damaged/state-000000.data")
			if !errors.As(err, new(*CorruptError)) || !errors.Is(missing, objstore.ErrNotFound) {
				t.Errorf("a wrong checksum gives %v, and reading its object %v", err, missing)
			}
		})
	}
}

func TestAdoptCopiesConcurrently(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	from, store := slowSource(t, adoptedAtOnce, 20, 100)
	var last Copying
	_, _, err := from.Objects.Adopt(ctx, from.Manifest, Ref{}, "q", 2, func(c Copying) { last = c })
	if err != nil || store.most != adoptedAtOnce || last != (Copying{20, 20}) {
		t.Fatalf("got %v with %d copies at a time, and the progress %v", err, store.most, last)
	}
}
