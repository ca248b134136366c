package rig

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/objstore/meter"
)

// SlowStore returns a meter with the latency that WEIR_STORE_LATENCY has, or nil if that is not set. The rigs of
// clusters then reach the folders of their checkpoints and their lake through ServeFolder.
func SlowStore(t testing.TB) *meter.Meter {
	t.Helper()
	text := os.Getenv("WEIR_STORE_LATENCY")
	if text == "" {
		return nil
	}
	latency, err := time.ParseDuration(text)
	if err != nil {
		t.Fatalf("WEIR_STORE_LATENCY: %v", err)
	}
	return meter.New(latency)
}

// ServeFolder serves a folder as an S3 bucket behind a meter, and returns its URL. The test can still read the files.
func ServeFolder(t testing.TB, m *meter.Meter, dir string) string {
	t.Helper()
	folder, err := objstore.OpenFolder(dir, objstore.FolderOptions{NoSync: true})
	Check(t, err)
	t.Cleanup(func() { folder.Close() })
	return "s3://" + filepath.Base(dir) + "?endpoint=" + ServeS3(t, m.Handler(meter.Server(folder)))
}

// ServeS3 starts an S3 server and returns its endpoint. From then on, this process and its children have the keys of
// deploy/real/s3.sh, so that no client looks for others. Parallel tests cannot use testing.T.Setenv.
func ServeS3(t testing.TB, h http.Handler) string {
	t.Helper()
	Check(t, errors.Join(os.Setenv("AWS_ACCESS_KEY_ID", "testkey"), os.Setenv("AWS_SECRET_ACCESS_KEY", "testsecret")))
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	return server.URL
}
