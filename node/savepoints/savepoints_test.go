package savepoints

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/internal/secret"
)

// noGrants lets everybody refer to every secret.
type noGrants struct{ Access }

func (noGrants) MayRefer(context.Context, ...map[string]string) error { return nil }

func TestRestoreKey(t *testing.T) {
	s := New(Options{Checkpoints: "s3://b/cp?endpoint=one"})
	for location, want := range map[string]string{
		"s3://b/cp/p/epochs/3":                "p/epochs/3 false",
		"s3://b/cp/p/epochs/3?endpoint=other": "s3://b/cp/p/epochs/3 true",
		"s3://b/cp/savepoints/a":              "s3://b/cp/savepoints/a true",
		"s3://c/a?secret_key=MARKER":          "s3://c/a true",
	} {
		key, external := s.RestoreKey(location)
		if got := fmt.Sprint(key, " ", external); got != want {
			t.Errorf("%s: got %s, want %s", location, got, want)
		}
	}
}

// A savepoint can overwrite no checkpoint, and only those who may run any code choose where the job manager writes.
func TestCheckSavepointTarget(t *testing.T) {
	store, elsewhere := t.TempDir(), filepath.Join(t.TempDir(), "a")
	for _, tt := range []struct {
		to         string
		role       token.Role
		signedOnly bool
		want       string
	}{
		{elsewhere, token.Submitter, false, "<nil>"},
		{store + "/savepoints/a", token.Submitter, false, "<nil>"},
		{store + "/savepoints/../p", token.Admin, false, "inside the cluster's checkpoint store"},
		{"a", token.Admin, false, "a relative path"},
		{elsewhere, token.Operator, false, "needs the role submitter"},
		{elsewhere, token.Submitter, true, "needs the role admin"},
	} {
		s := New(Options{Checkpoints: store, SignedOnly: tt.signedOnly, Secrets: secret.New(""), Access: noGrants{}})
		err := s.CheckSavepointTarget(token.WithCaller(t.Context(), token.Caller{Name: "anna", Role: tt.role}), tt.to)
		if !strings.Contains(fmt.Sprint(err), tt.want) {
			t.Errorf("%+v: got %v", tt, err)
		}
	}
}
