package main

import (
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A body beyond its route's limit is refused, whether or not its length is said first.
func TestBodyLimits(t *testing.T) {
	keeper, api, _ := guarded(t, nil)
	body := `"` + strings.Repeat("x", 8<<20) + `"`
	for _, tt := range []struct {
		path   string
		length int64 // as said; -1: it is not
		code   int
		want   string
	}{
		{"/jobs", -1, 413, "limit of 8 MiB"},
		{"/tokens", -1, 413, "limit of 8 MiB"},
		{"/jobs/none/checkpoints", 8<<20 + 1, 413, "limit of 8 MiB"},
		{"/dags", -1, 400, "cannot be read"},
		{"/dags", 64<<20 + 1, 413, "limit of 64 MiB"},
		{"/packs", -1, 200, "pack"},
		{"/packs", 1<<30 + 1, 413, "limit of 1024 MiB"},
	} {
		w, r := httptest.NewRecorder(), httptest.NewRequest("POST", tt.path, strings.NewReader(body))
		r.ContentLength = tt.length
		r.SetBasicAuth("", keeper.Secret)
		if api.ServeHTTP(w, r); w.Code != tt.code || !strings.Contains(w.Body.String(), tt.want) {
			t.Errorf("%s with length %d: %d %.200s, want %d %s", tt.path, tt.length, w.Code, w.Body, tt.code, tt.want)
		}
	}
}

// A file that is no pack is named as the user knows it.
func TestHalfAPack(t *testing.T) {
	unguarded(t)
	file := filepath.Join(t.TempDir(), "half.wj")
	if err := os.WriteFile(file, []byte("PK"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, _, err := weir(t, "run", file); err == nil || !strings.Contains(err.Error(), file) {
		t.Errorf("got %v", err)
	}
}
