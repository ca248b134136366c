package stores

import (
	"context"
	"errors"
	"io"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/secret/secrettest"
)

// A keyedStore consumes the body of a write before it refuses its key.
type keyedStore struct {
	objstore.Store
	refusal func() error
}

func (s keyedStore) Close() error { return nil }

func (s keyedStore) PutIfAbsent(ctx context.Context, key string, body io.Reader, size int64) error {
	if err := s.refusal(); err != nil {
		_, _ = io.Copy(io.Discard, body)
		return err
	}
	return s.Store.PutIfAbsent(ctx, key, body, size)
}

func TestStoresFollowRotatedKeys(t *testing.T) {
	rotate := secrettest.Bind(t, map[string]string{"lake": "az://lake?account_key=${secret:key}"}, "first")
	bucket, valid, refusal := objstore.NewMem(nil), "first", errors.New("forbidden")
	openers := objstore.Openers{"az": withRotation(func(_ context.Context, u *url.URL) (objstore.Store, error) {
		return keyedStore{bucket, func() error {
			if u.Query().Get("account_key") != valid {
				return refusal
			}
			return nil
		}}, nil
	})}
	s, err := openers.Open(t.Context(), "az://lake/table?account_key=first")
	if err != nil {
		t.Fatal(err)
	}
	put := func(key string, body io.Reader, want error) {
		t.Helper()
		if err := s.PutIfAbsent(t.Context(), key, body, 3); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", key, err, want)
		}
	}
	rotate("second")
	put("new key is not valid yet", strings.NewReader("row"), nil)
	valid = "second"
	put("old key is withdrawn", strings.NewReader("row"), nil)
	valid = "third"
	put("file is outdated", strings.NewReader("row"), refusal)
	rotate("third")
	put("body is a stream", io.MultiReader(strings.NewReader("row")), nil)
	rotate("fourth")
	valid, refusal = "fourth", objstore.ErrAmbiguous
	put("outcome is unknown", strings.NewReader("row"), objstore.ErrAmbiguous)
	put("next call", strings.NewReader("row"), nil)
}

// The driver reads its key when it is opened, as from a file or a helper program that the URL does not name.
func TestStoresFindRenewedKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bucket, valid, file, opens, refusal := objstore.NewMem(nil), 1, 1, 0, errors.New("forbidden")
		s, err := withRotation(func(context.Context, *url.URL) (objstore.Store, error) {
			key := file
			opens++
			return keyedStore{bucket, func() error {
				if key != valid {
					return refusal
				}
				return nil
			}}, nil
		})(t.Context(), &url.URL{Scheme: "gs", Host: "lake"})
		if err != nil {
			t.Fatal(err)
		}
		put := func(key string, body io.Reader, want error, wantOpens int) {
			t.Helper()
			if err := s.PutIfAbsent(t.Context(), key, body, 3); !errors.Is(err, want) || opens != wantOpens {
				t.Errorf("%s: got %v after %d opens, want %v after %d", key, err, opens, want, wantOpens)
			}
		}
		expire := func() {
			valid++
			if err := clock.Sleep(t.Context(), clock.Wall(), time.Hour); err != nil {
				t.Fatal(err)
			}
		}
		expire()
		file = valid
		put("renewed in time", strings.NewReader("row"), nil, 2)
		expire()
		put("not renewed", strings.NewReader("row"), refusal, 3)
		put("still not renewed", strings.NewReader("row"), refusal, 3)
		expire()
		file = valid
		put("a stream cannot be repeated", io.MultiReader(strings.NewReader("row")), refusal, 4)
		put("but its next try succeeds", io.MultiReader(strings.NewReader("row")), nil, 4)
	})
}
