package outbox_test

import (
	"os"
	"path/filepath"
	"testing"
)

// Each folder of testdata was written by the last release that had three outbox writers. It has a complete checkpoint
// that is not committed, and the abandoned objects of the epoch after it.
func TestReleasedLayouts(t *testing.T) {
	for _, tt := range []struct{ folder, user, key string }{
		{"http", "http", ""},
		{"failover", "failover", ""},
		{"encrypted", "failover", "a secret of some length"},
		{"mirror-copying", "mirror", ""},
		{"mirror", "mirror", ""},
	} {
		t.Run(tt.folder, func(t *testing.T) {
			t.Parallel()
			j, s := newJob(t, tt.user)
			j.Key = tt.key
			if err := os.CopyFS(j.Dir, os.DirFS(filepath.Join("testdata", tt.folder))); err != nil {
				t.Fatal(err)
			}
			if err := j.run(t.Context()); err != nil {
				t.Fatal(err)
			}
			if err := j.verify(t.Context(), s); err != nil {
				t.Error(err)
			}
		})
	}
}
