package stores

import (
	"context"
	"errors"
	"io"
	"net/url"
	"strings"
	"testing"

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
