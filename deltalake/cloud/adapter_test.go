package cloud

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/storetest"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/internal/objstore"
)

// The adapter keeps the promises of deltalake.Store over an object store.
func TestAdapter(t *testing.T) {
	storetest.Check(t, tablestore.Adapt(objstore.NewMem(nil), objstore.Backoff{}))
}

// Passing failures of the object store are waited out. So is the lost answer of a write
// that may happen twice; that of a put-if-absent is told, since only the table can settle it.
func TestPassingFailures(t *testing.T) {
	put := func(ctx context.Context, s deltalake.Store) error { return s.Put(ctx, "k", []byte("x")) }
	claim := func(ctx context.Context, s deltalake.Store) error { return s.PutIfAbsent(ctx, "k", []byte("x")) }
	create := func(ctx context.Context, s deltalake.Store) error {
		w, err := s.Create(ctx, "k")
		if err != nil {
			return err
		}
		_, err = w.Write([]byte("x"))
		return errors.Join(err, w.Close())
	}
	for _, tt := range []struct {
		name  string
		do    func(context.Context, deltalake.Store) error
		fault error
		calls int
		want  error
	}{
		{"put", put, objstore.ErrRetry, 2, nil},
		{"put", put, objstore.ErrAmbiguous, 2, nil},
		{"create", create, objstore.ErrAmbiguous, 2, nil},
		{"put if absent", claim, objstore.ErrRetry, 2, nil},
		{"put if absent", claim, objstore.ErrAmbiguous, 1, objstore.ErrAmbiguous},
	} {
		f := &failing{Store: objstore.NewMem(nil), fault: tt.fault}
		if err := tt.do(t.Context(), tablestore.Adapt(f, objstore.Backoff{})); !errors.Is(err, tt.want) || f.calls != tt.calls {
			t.Errorf("%s after %v: %v after %d calls, want %v after %d", tt.name, tt.fault, err, f.calls, tt.want, tt.calls)
		}
	}
}

// failing fails its first put.
type failing struct {
	objstore.Store
	fault error
	calls int
}

func (f *failing) first() error {
	if f.calls++; f.calls == 1 {
		return fmt.Errorf("injected: %w", f.fault)
	}
	return nil
}

func (f *failing) Put(ctx context.Context, key string, body io.Reader, size int64) error {
	if err := f.first(); err != nil {
		return err
	}
	return f.Store.Put(ctx, key, body, size)
}

func (f *failing) PutIfAbsent(ctx context.Context, key string, body io.Reader, size int64) error {
	if err := f.first(); err != nil {
		return err
	}
	return f.Store.PutIfAbsent(ctx, key, body, size)
}
