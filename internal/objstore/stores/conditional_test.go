package stores

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/objstore/meter"
)

// A server is a bucket with faults.
type server struct {
	objstore.Store
	ignores   bool   // conditions
	only      string // the prefix that may be written
	loseReply int64  // of the conditional write with this number
	writes    atomic.Int64
}

func (s *server) PutIfAbsent(ctx context.Context, key string, body io.Reader, size int64) error {
	n, put := s.writes.Add(1), s.Store.PutIfAbsent
	if !strings.HasPrefix(key, s.only) {
		return fs.ErrPermission
	}
	if s.ignores {
		put = s.Put
	}
	err := put(ctx, key, body, size)
	if n == s.loseReply {
		return objstore.ErrAmbiguous
	}
	return err
}

// Four tables of one bucket are written at once.
func TestProbe(t *testing.T) {
	for name, tt := range map[string]struct {
		server          *server
		query           string
		want            error
		writes, objects int
	}{
		"a good store is probed once": {server: &server{}, writes: 2 + 4, objects: 4},
		"a bad one is refused":        {server: &server{ignores: true}, want: errUnconditional, writes: 2},
		"unless the probe is off":     {server: &server{ignores: true}, query: objstore.ProbeOption + "=false", writes: 4, objects: 4},
		"keys for one folder":         {server: &server{only: "log/"}, writes: 3 + 4, objects: 4},
		"read-only keys":              {server: &server{only: "none"}, want: fs.ErrPermission, writes: 2 * 4},
		"a lost reply is retried":     {server: &server{loseReply: 1}, writes: 3 + 4, objects: 4},
		"and proves nothing":          {server: &server{ignores: true, loseReply: 2}, want: errUnconditional, writes: 4},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, bucket := t.Context(), rand.Text()
			tt.server.Store = objstore.NewMem(nil)
			open := probing(func(context.Context, *url.URL) (objstore.Store, error) { return tt.server, nil })
			var all []objstore.Store
			for i := range 4 {
				s, err := open(ctx, &url.URL{Scheme: "s3", Host: bucket, Path: fmt.Sprint("/t", i), RawQuery: tt.query})
				if err != nil {
					t.Fatal(err)
				}
				if _, err := s.List(ctx, "", "", 0); err != nil || tt.server.writes.Load() > 0 {
					t.Fatalf("a reader has failed or written: %v", err)
				}
				all = append(all, s)
			}
			var wg sync.WaitGroup
			for i, s := range all {
				wg.Go(func() {
					err := tablestore.Adapt(s, objstore.Backoff{First: 1}).PutIfAbsent(ctx, fmt.Sprint("log/", i), nil)
					if !errors.Is(err, tt.want) {
						t.Errorf("got %v, want %v", err, tt.want)
					}
				})
			}
			wg.Wait()
			left, err := tt.server.List(ctx, "", "", 0)
			if writes := int(tt.server.writes.Load()); err != nil || len(left) != tt.objects || writes != tt.writes {
				t.Errorf("%d writes have left %v, %v: want %d and %d objects", writes, left, err, tt.writes, tt.objects)
			}
		})
	}
}

// Each driver refuses a server that accepts every write.
func TestEveryCloudIsProbed(t *testing.T) {
	for location, created := range map[string]int{
		"s3://b/p?access_key=a&secret_key=b&region=r":  http.StatusOK,
		"s3a://b/p?access_key=a&secret_key=b&region=r": http.StatusOK,
		"gs://b/p?anonymous=true":                      http.StatusOK,
		"az://b/p?anonymous=true&account=a":            http.StatusCreated,
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body) // the client reports a failure
			w.WriteHeader(created)
			fmt.Fprint(w, "{}")
		}))
		defer server.Close()
		for option, want := range map[string]error{"": errUnconditional, "&" + objstore.ProbeOption + "=false": nil} {
			s, err := Openers().Open(t.Context(), location+"&endpoint="+server.URL+option)
			if err == nil {
				err = errors.Join(objstore.PutBytesIfAbsent(t.Context(), s, "k", []byte("v")), s.Close())
			}
			if !errors.Is(err, want) {
				t.Errorf("%s%s: %v, want %v", location, option, err, want)
			}
		}
	}
}

func TestPublicOptions(t *testing.T) {
	for location, want := range map[string]string{
		"s3://b/l?secret_key=k&access_key=a&endpoint=e&region=r":        "endpoint=e&region=r false",
		"az://c?AZURE_STORAGE_ACCOUNT_NAME=a&key=k&connection_string=k": "account=a false",
		"s3://b?sse_kms_key_id=k&role_arn=r&external_id=x":              "sse_kms_key_id=k false",
		"gs://b?google_base_url=e&credentials_json=k":                   "endpoint=e false",
		"s3://b?endpoint=http://me:k@host":                              " true",
		"s3://b?endpoint=${secret:e}&region=${env:R}":                   " true",
	} {
		if options, hidden := objstore.PublicOptions(location); fmt.Sprint(options.Encode(), " ", hidden) != want {
			t.Errorf("%s: %v, %v, want %s", location, options, hidden, want)
		}
	}
}

// A store that allows one write a second to a key is probed, written twice in a row, and left without the probe.
func TestOneWriteASecond(t *testing.T) {
	t.Parallel()
	bucket, written := objstore.NewMem(nil), sync.Map{}
	inner := meter.Server(bucket)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			now := clock.Wall().Now()
			if last, ok := written.Load(r.URL.Path); ok && now.Sub(last.(time.Time)) < time.Second {
				http.Error(w, "<Error><Code>TooManyRequests</Code></Error>", http.StatusTooManyRequests)
				return
			}
			written.Store(r.URL.Path, now)
		}
		inner.ServeHTTP(w, r)
	}))
	defer server.Close()
	ctx := t.Context()
	s, err := Openers().Open(ctx, "s3://b?access_key=a&secret_key=s&endpoint="+server.URL)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(objstore.PutBytesIfAbsent(ctx, s, "k", []byte("1")), objstore.PutBytes(ctx, s, "k", []byte("2"))); err != nil {
		t.Fatal(err)
	}
	if left, err := bucket.List(ctx, "", "", 0); err != nil || len(left) != 1 {
		t.Errorf("the bucket has %v: %v", left, err)
	}
}
