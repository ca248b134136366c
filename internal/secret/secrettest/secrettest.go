// Package secrettest gives tests a secret that they can rotate.
//
// Concurrency: call its functions on the test's goroutine. Durability: none.
package secrettest

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/weirstream/weir/internal/secret"
)

// Bind resolves the settings as a node does, with a value for secret:key. rotate replaces that value.
func Bind(t testing.TB, settings map[string]string, value string) (rotate func(value string)) {
	store := secret.New(t.TempDir())
	t.Cleanup(store.Share())
	rotate = func(value string) {
		if err := os.WriteFile(filepath.Join(store.Dir(), "key"), []byte(value), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	rotate(value)
	all, err := store.RevealAll(settings)
	if err != nil {
		t.Fatal(err)
	}
	for key, resolved := range all {
		store.Bind(settings, key, settings[key], resolved)
		settings[key] = resolved
	}
	return rotate
}
